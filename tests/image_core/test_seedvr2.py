"""Import, plan and run SeedVR2 with seeded weights. Its numbers are compared in `tests/oracle`."""

import json
from fractions import Fraction

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from benchmarks.seedvr2 import OTHER_RAM, OTHER_VRAM, count_peaks, count_ram, make_plan
from image_core.device.memory import Workload
from image_core.errors import NotFiniteError, OutOfMemoryError
from image_core.models.downloads import pull
from image_core.options import UpscaleOptions
from image_core.seedvr2.autoencoder import CausalConv
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.clips import Clip
from osediff_video import Encoding, VideoOptions, upscale
from osediff_video.job.folder import job_folder
from tests.support.media_files import read, sample_image, write_video
from tests.support.published_files import redirect_downloads
from tests.support.recorded_calls import invoke
from tests.support.seedvr2_files import serve_files, write_files, write_seedvr2

pytestmark = pytest.mark.integration

IMAGE = sample_image(0, 9, 17)


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    return write_files(tmp_path_factory.mktemp("published"), dtype=torch.float16)


@pytest.fixture(scope="module")
def bundle(tmp_path_factory):
    return write_seedvr2(tmp_path_factory.mktemp("models") / "seedvr2")


def import_files(paths, out, code=0):
    return invoke("models", "import", *(word for path in paths for word in ("--weights", path)), "-o", out, code=code)


def load(bundle, **arguments):
    return load_upscaler(str(getattr(bundle, "path", bundle)), device="cpu", **arguments)


@pytest.mark.parametrize(("frames", "stride"), [(3, (1, 1)), (3, (2, 2)), (1, (1, 2))])
@torch.no_grad()
def test_a_convolution_in_slices_equals_the_whole(frames, stride):
    conv = CausalConv(4, 5, frames, stride)
    clip = torch.randn(13, 4, 6, 8)
    padded = torch.cat([clip[:1]] * (frames - 1) + [clip]).transpose(0, 1)
    padded = torch.nn.functional.pad(padded, (1, 1, 1, 1) if stride[1] == 1 else (0, 1, 0, 1))
    whole = torch.nn.functional.conv3d(padded, conv.weight, conv.bias, conv.stride).transpose(0, 1)
    history = {}
    torch.testing.assert_close(torch.cat([conv(part, history) for part in clip.split([1, 4, 8])]), whole)


def test_makers_source_licence_and_size_come_before_the_download(files, hub, tmp_path, monkeypatch):
    serve_files(hub.root, files)
    redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    before = []
    pull("seedvr2", tmp_path / "seedvr2", report=lambda line: hub.seen or before.append(line))
    assert all(word in " ".join(before) for word in ("ByteDance", "numz/SeedVR2_comfyUI", "Apache-2.0", "7.3 GB"))


@pytest.mark.parametrize("dtype", [torch.float8_e4m3fn, torch.bfloat16])
def test_other_precisions_give_the_result_of_their_rounded_weights(files, tmp_path, dtype):
    """As Comfy-Org's, these files hold the text. Their frequencies are wrong, and must not be read."""
    text = {"positive_conditioning": torch.load(files["text"]), "negative_conditioning": torch.ones(64, 5120)}
    results = []
    for stored in (dtype, torch.float32):
        rounded = {key: tensor.to(dtype).to(stored) for key, tensor in load_file(files["weights"]).items()}
        save_file(rounded | text, tmp_path / "any name.safetensors")
        import_files([files["autoencoder"], tmp_path / "any name.safetensors"], tmp_path / str(stored))
        results += load(tmp_path / str(stored))([IMAGE])
    assert results[0].shape == (18, 34, 3)
    assert np.array_equal(*results)


def write_7b(tensors, path):
    save_file({key: tensor for key, tensor in tensors.items() if "proj_in_gate" not in key}, path)


def write_scaled(tensors, path):
    save_file(tensors | {"txt_in.weight_scale": torch.ones(1)}, path)


def write_nan(tensors, path):
    save_file(tensors | {"txt_in.bias": tensors["txt_in.bias"] * torch.nan}, path)


@pytest.mark.parametrize(
    ("name", "write", "words"),
    [
        ("7b.safetensors", write_7b, "7B model is not supported; use seedvr2_ema_3b_fp16"),
        ("scaled.safetensors", write_scaled, "quantized with scales"),
        ("nan.safetensors", write_nan, "txt_in.bias holds values that are no finite numbers"),
        ("q4.gguf", lambda _, path: path.write_bytes(b"GGUF\3\0\0\0" * 20), "GGUF files are not supported"),
        ("makers.pth", torch.save, "imported from .safetensors files"),
    ],
)
def test_an_unsupported_file_gives_one_line_and_no_model(files, tmp_path, name, write, words):
    write(load_file(files["weights"]), tmp_path / name)
    message = import_files([tmp_path / name, files["autoencoder"], files["text"]], tmp_path / "model", code=1)
    [line] = message.partition("Error: ")[2].splitlines()
    assert words in line
    assert [path.name for path in tmp_path.iterdir()] == [name]


def test_missing_files_are_named(files, tmp_path):
    message = import_files([files["weights"]], tmp_path / "model", code=1)
    assert "also needs pos_emb.pt and ema_vae_fp16.safetensors" in message


@pytest.mark.parametrize("role", ["weights", "autoencoder"])
def test_a_published_file_as_the_model_names_the_import(files, tmp_path, role):
    message = invoke("image", "samples/birthday.jpg", "-o", tmp_path / "out.png", "--model", files[role], code=1)
    assert "SeedVR2" in message and "models import" in message


@pytest.mark.parametrize("size", [(1, 1), (9, 17), (37, 50)])
def test_any_size_comes_out_uncropped_with_the_sources_colours(bundle, size):
    image = np.full((9, 17, 3), (200, 90, 40), np.uint8)
    [result] = load(bundle)([image], size)
    assert result.shape == (*size, 3)
    assert np.abs(np.median(result, (0, 1)) - image[0, 0]).max() < 25  # random weights draw noise around them


def test_offloading_changes_nothing(files, tmp_path):
    import_files(files.values(), tmp_path / "model")
    upscaler = load(tmp_path / "model")
    [offloaded] = upscaler([IMAGE])  # stored in float16, and copied for each call
    assert {weight.dtype for weight in upscaler.model.transformer.parameters()} == {torch.float16}
    upscaler.model.transformer.float()
    upscaler.model.autoencoder.float()
    assert np.array_equal(upscaler([IMAGE])[0], offloaded)


def test_the_first_latents_decode_to_the_first_frames_in_tiles_too(bundle):
    upscaler = load(bundle, options=UpscaleOptions(tile_overlap_px=8))
    workload = Workload(9, 32)
    latents = upscaler.restore_clip(Clip([sample_image(number, 9, 17) for number in range(9)], (18, 34)), workload)
    frames = upscaler.decode_latents(latents, (18, 34), workload)
    assert frames.shape == (9, 18, 34, 3)
    assert np.array_equal(upscaler.decode_latents(latents[:2], (18, 34), workload), frames[:5])


@pytest.mark.parametrize("name", ["transformer", "autoencoder"])
def test_an_overflow_is_computed_again_in_float32(bundle, name):
    def overflow(_, __, result):
        return result if result.dtype == torch.float32 and not always else result * torch.inf

    said = []
    upscaler = load(bundle, precision="bf16", report=said.append)
    layer = upscaler.model.transformer.txt_in if name == "transformer" else upscaler.model.autoencoder.decoder.conv_in
    layer.register_forward_hook(overflow)
    always = False
    upscaler([IMAGE, IMAGE])
    assert sum(f"the {name} computes such clips again in float32" in line for line in said) == 1
    always = True
    with pytest.raises(NotFiniteError):
        upscaler([IMAGE])


def test_a_shortage_tries_smaller_tiles_then_names_the_way_out(bundle):
    def run_out(*_):
        raise MemoryError

    said = []
    upscaler = load(bundle, report=said.append)
    upscaler.model.autoencoder.encoder.register_forward_pre_hook(run_out)
    with pytest.raises(OutOfMemoryError, match=r"smaller --scale.*--batch"):
        upscaler([IMAGE], (300, 500))
    assert [line.rpartition(", ")[2] for line in said if "retrying" in line] == ["tiles of 352 px", "tiles of 256 px"]


def test_too_little_ram_for_the_weights_is_one_line(bundle, monkeypatch):
    monkeypatch.setattr("image_core.models.seedvr2.free_ram", lambda: 10**6)
    with pytest.raises(OutOfMemoryError, match="GB of RAM"):
        load(bundle)


@pytest.mark.slow
def test_1080p_fits_8_gb_of_vram_and_16_of_ram():
    plan = make_plan((1080, 1920), 8 * 10**9, 16 * 10**9)
    assert plan.workload.batch >= 53  # or the overlap adds more than a third
    assert max(count_peaks((1080, 1920), plan.workload).values()) < 0.75 * (8e9 - OTHER_VRAM)
    assert count_ram((1080, 1920), plan) < 16e9 - OTHER_RAM


@pytest.mark.slow
def test_a_job_records_the_length_of_its_clips_and_resumes_with_it(bundle, tmp_path):
    def stop(progress):
        if progress.frames > 24:
            raise KeyboardInterrupt

    def run(name, batch, **arguments):
        model = load(bundle, options=UpscaleOptions(1, batch=batch), report=said.append)
        video = VideoOptions(cuts="off")
        return upscale(source, tmp_path / name, model=model, encoding=Encoding("ffv1"), video=video, **arguments)

    said = []
    source = write_video(tmp_path / "in.mkv", [2133 * n for n in range(30)], size=(16, 16), rate=Fraction(6))
    with pytest.raises(KeyboardInterrupt):
        run("resumed.mkv", 16, progress=stop)
    assert any("this video takes about" in line for line in said)
    assert '"batch": 17' in json.dumps(json.loads((job_folder(tmp_path / "resumed.mkv") / "manifest.json").read_text()))
    assert run("resumed.mkv", None).resumed == 24
    run("whole.mkv", 17)
    assert np.array_equal(*([frame.image for frame in read(tmp_path / name)] for name in ("resumed.mkv", "whole.mkv")))
