"""The ONNX file of a small model: the images of the product, any size, and what other programs expect to find."""

import numpy as np
import pytest
import torch
from PIL import Image

from image_core.errors import CheckpointError, OutputError
from image_core.models import onnx_file
from image_core.models.catalogue import find_model
from image_core.models.onnx_file import export, read_plain
from osediff_video import load_upscaler
from tests.support.media_files import sample_image


@pytest.mark.parametrize("size", [(24, 40), (33, 19)])
def test_the_exported_network_gives_the_images_of_the_product(size):
    image = np.asarray(Image.fromarray(sample_image(0)).resize(size[::-1]))
    with torch.inference_mode():
        found = read_plain(find_model("lite"))(torch.from_numpy(image.copy()).permute(2, 0, 1)[None] / 255)
    expected = load_upscaler("lite", device="cpu", precision="fp32")([image])[0].astype(float)
    difference = np.abs(found[0].permute(1, 2, 0).numpy() * 255 - expected)
    assert difference.mean() < 0.5 and np.quantile(difference, 0.99) <= 2  # the product enlarges in whole levels


@pytest.mark.slow
def test_the_file_is_checked_and_says_what_it_is(tmp_path, monkeypatch):
    onnxruntime = pytest.importorskip("onnxruntime")
    pytest.importorskip("onnxscript")
    target = tmp_path / "lite.onnx"
    export(find_model("lite"), target)
    session = onnxruntime.InferenceSession(target, providers=["CPUExecutionProvider"])
    facts = session.get_modelmeta().custom_metadata_map
    assert facts["scale"] == "4" and facts["licence"] == find_model("lite").config.licence
    assert facts["description"] == find_model("lite").config.description
    content = target.read_bytes()
    assert content.startswith(b"\x08\x08") and b"image_core" not in content  # IR version 8; no paths of source files
    assert session.get_inputs()[0].shape[0] == 1 and facts["pixels"].endswith("1 x 3 x H x W")
    (given,), (made,) = session.get_inputs(), session.get_outputs()
    assert (given.name, made.name, given.type) == ("input", "output", "tensor(float)")
    assert session.run(None, {"input": np.zeros((1, 3, 21, 50), np.float32)})[0].shape == (1, 3, 84, 200)
    with pytest.raises(OutputError, match="already exists"):
        export(find_model("lite"), target)
    monkeypatch.setattr(onnx_file, "TOLERANCE", -1)
    with pytest.raises(OutputError, match="not written"):
        export(find_model("lite-x2-fast"), tmp_path / "other.onnx")
    assert list(tmp_path.iterdir()) == [target]


def test_other_kinds_are_refused(tiny_bundle):
    with pytest.raises(CheckpointError, match="only small models"):
        read_plain(tiny_bundle)
