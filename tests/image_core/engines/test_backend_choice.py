"""A backend is chosen by name, else by what was measured here."""

import pytest

from image_core.engines import tuned
from image_core.engines.tuned import Tuned, read_tuned, write_tuned
from image_core.storage.sealed import read_sealed, write_sealed
from image_core.upscalers.choice import choose_model
from osediff_video import load_upscaler, upscale
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.integration


def test_a_measurement_holds_on_its_own_machine_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(tuned, "tuned_file", lambda: tmp_path / "tuned.json")
    write_tuned(Tuned("torch", 1))
    assert choose_model("lite", "cpu", "fp32").engine == "torch"
    assert load_upscaler("lite", device="cpu").planner.most_workers == 1
    monkeypatch.setattr(tuned, "processor", lambda: "another")
    assert read_tuned() is None
    (tmp_path / "tuned.json").write_text("{}")
    assert read_tuned() is None


@pytest.mark.slow
@pytest.mark.parametrize(
    "model",
    [
        "lite 453ea4038fbf5ea1 float32 openvino 2026.2.0",
        "lite 453ea4038fbf5ea1 bfloat16 openvino 2026.2.0",
        "lite 515f9b635f9c01ca float32 openvino-int8 2026.2.0",
    ],
)
def test_a_job_that_openvino_began_goes_on(model, tmp_path):
    def stop(progress):
        if progress.frames == 25:
            raise KeyboardInterrupt

    clip, target = write_clip(tmp_path / "in.mkv", pan(26, 8, 8)), tmp_path / "out.mkv"
    with pytest.raises(KeyboardInterrupt):
        upscale(clip, target, model="lite", device="cpu", engine="kernel", progress=stop)
    values = read_sealed(manifest := tmp_path / "out.mkv.osediff" / "manifest.json")
    values["settings"]["model"], values["computation"]["kernel"], values["program"] = model, "none", "0.4.0"
    write_sealed(manifest, values)
    assert upscale(clip, target, model="lite", device="cpu").resumed == 24
