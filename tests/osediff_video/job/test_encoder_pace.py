"""A model on a GPU gets more encoder threads, and a hint where the encoder still limits it."""

import pytest

from osediff_video.job.encoder_pace import could_use_hardware, encoder_for_device, with_encoder_hint
from osediff_video.options.encoding import Encoding
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from tests.support.media_files import write_video


@pytest.mark.parametrize(("device", "encoding", "threads", "hint"), [
    ("cpu", Encoding(), "4", False),
    ("cuda", Encoding(), "16", True),
    ("mps", Encoding(options={"threads": "2"}), "2", True),
    ("cuda", Encoding("x264"), "16", False),
    ("cuda", Encoding("ffv1"), None, False),
])  # fmt: skip
def test_what_the_user_chose_stays(tmp_path, device, encoding, threads, hint):
    plan = plan_video(Order(write_video(tmp_path / "in.mkv", [0, 512]), tmp_path / "out.mkv", 2, encoding))
    assert dict(encoder_for_device(plan, device != "cpu").options).get("threads") == threads
    assert could_use_hardware(plan, device != "cpu") == hint


@pytest.mark.parametrize(("model_s", "encoder_s", "lines"), [(0.01, 0.2, 1), (0.2, 0.1, 0), (0.001, 0.02, 0)])
def test_one_line_suggests_a_hardware_encoder_where_a_long_run_waits_for_it(model_s, encoder_s, lines):
    spent, said = [], []
    frames = (spent.append(model_s) for _ in range(300))
    for _ in with_encoder_hint(frames, said.append, lambda: sum(spent)):
        spent.append(encoder_s)
    assert len(spent) == 600 and len(said) == lines and all("--codec hardware" in line for line in said)
