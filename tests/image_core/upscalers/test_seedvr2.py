"""Import, plan and run SeedVR2 with seeded weights. Its numbers are compared in `tests/oracle`."""

import json
import sys
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from benchmarks.seedvr2 import FULL_HD, OTHER_VRAM, count_peaks, count_ram, make_plan
from image_core.device.memory import Workload
from image_core.device.offload import Room
from image_core.errors import NotFiniteError, OutOfMemoryError
from image_core.models.download.pull import pull
from image_core.models.importers.seedvr2 import read_text
from image_core.networks.seedvr2.autoencoder import Autoencoder, CausalConv
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.choice import choose_model
from image_core.upscalers.clips import Clip
from image_core.upscalers.seedvr2 import SeedVR2Upscaler
from image_core.upscalers.seedvr2_planner import SeedVR2Planner, list_tiles
from osediff_video import Encoding, Format, Frame, VideoOptions, upscale
from osediff_video.job.folder import job_folder
from osediff_video.job.resume import backend_in
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.clips import Clips
from osediff_video.workflow.models.trial import check_model
from tests.support.media_files import read, sample_image, write_video
from tests.support.published_files import redirect_downloads
from tests.support.recorded_calls import invoke
from tests.support.seedvr2_files import serve_files, write_files, write_seedvr2

pytestmark = pytest.mark.integration

IMAGE = sample_image(0, 9, 17)
CLIP = Clip([sample_image(number, 9, 17) for number in range(5)], (8, 16))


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


@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.parametrize("size", [(1, 1), (9, 17), (37, 50)])
def test_any_size_comes_out_uncropped_with_the_sources_colours(bundle, size):
    image = np.full((9, 17, 3), (200, 90, 40), np.uint8)
    [result] = load(bundle)([image], size)
    assert result.shape == (*size, 3)
    assert np.abs(np.median(result, (0, 1)) - image[0, 0]).max() < 25  # random weights draw noise around them


@pytest.mark.slow
def test_a_pull_links_its_download_and_removes_it_but_an_import_copies(files, hub, tmp_path, monkeypatch):
    serve_files(hub.root, files)
    redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    with monkeypatch.context() as patch:
        patch.setattr("shutil.copyfile", pytest.fail)
        pull("seedvr2", tmp_path / "pulled")
    assert not list((tmp_path / "downloads").rglob("*.safetensors"))
    import_files(files.values(), tmp_path / "imported")
    assert not files["weights"].samefile(tmp_path / "imported" / "transformer.safetensors")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="reads the mappings from /proc")
def test_no_file_stays_mapped(bundle, files):
    upscaler = load(bundle)
    upscaler([IMAGE])
    text = read_text(files["text"])
    mapped = Path("/proc/self/maps").read_text()
    assert len(text) == 58 and str(bundle.path) not in mapped and str(files["text"]) not in mapped


@pytest.mark.slow
def test_where_the_weights_wait_changes_nothing(files, tmp_path, monkeypatch):
    import_files(files.values(), tmp_path / "model")
    upscaler = load(tmp_path / "model")
    parts = upscaler.model.parts
    total = sum(part.bytes for part in parts)
    results = []
    for kept, homes in ((total, {"cpu"}), (total // 2, {"cpu", "meta"}), (0, {"meta"})):
        monkeypatch.setattr(SeedVR2Planner, "find_room_for_weights", lambda *_, kept=kept: Room(kept, 0))
        results.append(upscaler.upscale_clip(CLIP))
        weights = [weight for part in parts for weight in part.module.parameters()]
        assert {weight.device.type for weight in weights} == homes
        assert {weight.dtype for weight in weights if not weight.is_meta} <= {torch.float16}
        assert sum(weight.nbytes for weight in weights if not weight.is_meta) <= kept
    assert np.array_equal(results[0], results[1]) and np.array_equal(results[0], results[2])


@torch.no_grad()
def test_a_still_keeps_no_history_and_equals_the_first_frame_of_a_clip():
    autoencoder = Autoencoder((32,) * 4)
    histories = []
    for network in (autoencoder.encoder, autoencoder.decoder):
        network.conv_out.register_forward_pre_hook(lambda _, inputs: histories.append(inputs[1]))
    frames = torch.randn(5, 3, 16, 16)
    [moments] = autoencoder.encoder.encode_slices(frames[:1])
    [still] = autoencoder.decoder.decode_slices(moments[:, :16])
    assert histories == [None, None]
    latents = torch.cat(list(autoencoder.encoder.encode_slices(frames)))[:, :16]
    assert torch.equal(next(autoencoder.decoder.decode_slices(latents)), still)


@pytest.mark.slow
@pytest.mark.parametrize("prefilter", [None, "lite-x2"])
def test_a_still_is_not_computed_in_the_tiles_of_a_video(bundle, prefilter, monkeypatch):
    upscaler = load(bundle, options=UpscaleOptions(2, prefilter=prefilter))
    upscaler.scheduler.use_workload(18, 34, Workload(65, 256))
    seen = []
    encode = SeedVR2Upscaler.encode
    monkeypatch.setattr(SeedVR2Upscaler, "encode", lambda *given: seen.append(given[2]) or encode(*given))
    upscaler([IMAGE])
    assert seen == [Workload(1, None)]


@pytest.mark.slow
def test_encoder_and_decoder_take_their_own_tiles(bundle):
    upscaler = load(bundle, options=UpscaleOptions(tile_overlap_px=8))
    widths = []
    for network in (upscaler.model.autoencoder.encoder, upscaler.model.autoencoder.decoder):
        network.register_forward_pre_hook(lambda _, inputs: widths.append(inputs[0].shape[-1]))
    upscaler.scheduler.use_workload(18, 34, Workload(5, 32, encoder_tile_px=48))
    upscaler.upscale_clip(Clip([IMAGE], (18, 34)))
    assert widths == [48, 4, 4, 4, 4]


@pytest.mark.slow
def test_the_first_latents_decode_to_the_first_frames_in_tiles_too(bundle):
    upscaler = load(bundle, options=UpscaleOptions(tile_overlap_px=8))
    workload = Workload(9, 32)
    latents = upscaler.restore_clip(Clip([sample_image(number, 9, 17) for number in range(9)], (18, 34)), workload)
    frames = upscaler.decode_latents(latents, (18, 34), workload)
    assert frames.shape == (9, 18, 34, 3)
    assert np.array_equal(upscaler.decode_latents(latents[:2], (18, 34), workload), frames[:5])


@pytest.mark.ci_cases("autoencoder")
@pytest.mark.parametrize("name", ["transformer", "autoencoder"])
def test_an_overflow_is_remembered_for_one_job(bundle, name):
    def overflow(_, __, result):
        halves.append(result.dtype != torch.float32)
        return result * torch.inf if halves[-1] or always else result

    said = []
    halves = []
    upscaler = load(bundle, precision="bf16", report=said.append)
    layer = upscaler.model.transformer.txt_in if name == "transformer" else upscaler.model.autoencoder.decoder.conv_in
    layer.register_forward_hook(overflow)
    always = False
    upscaler([IMAGE, IMAGE])
    scenes = [Frame(IMAGE, index, 1, cut=True, index=index) for index in range(2)]
    source = Format(9, 17, 8, Fraction(25), Fraction(1, 25))
    list(Clips(SceneOverrides((), VideoOptions(), upscaler), source, source.size).run(iter(scenes)))
    assert halves == [True, False, False] * 2
    assert sum(f"the {name} continues in float32" in line for line in said) == 2
    always = True
    with pytest.raises(NotFiniteError):
        upscaler([IMAGE])


@pytest.mark.parametrize(
    ("card", "hip", "asked", "dtypes", "resumed"),
    [
        ((8, 6), None, "auto", ("bfloat16", "float16"), "auto"),
        ((8, 6), None, "fp16", ("float16", "float16"), "fp16"),
        ((7, 5), None, "auto", ("float16", "float16"), "fp16"),
        ("gfx1100", "7.0", "auto", ("bfloat16", "float16"), "auto"),
        ("gfx1030", "7.0", "auto", ("float16", "float16"), "fp16"),
    ],
)
def test_the_transformer_takes_bf16_where_that_is_native(bundle, monkeypatch, card, hip, asked, dtypes, resumed):
    monkeypatch.setattr("image_core.upscalers.choice.choose_device_name", lambda *_: "cuda:0")
    monkeypatch.setattr("image_core.device.choice.has_quick_half", lambda _: True)
    monkeypatch.setattr("torch.version.hip", hip)
    monkeypatch.setattr("torch.cuda.get_device_capability", lambda _: card)
    monkeypatch.setattr("torch.cuda.get_device_properties", lambda _: SimpleNamespace(gcnArchName=card))
    assert choose_model(str(bundle.path), precision=asked).dtypes == dtypes
    assert choose_model("lite", precision=asked).dtypes == ("float16", "float16")
    identity = " ".join(("seedvr2", "0" * 16, *dict.fromkeys(dtypes)))
    for recorded in (identity, f"{identity} after {'1' * 16} float32"):
        assert backend_in(recorded)["precision"] == resumed


@pytest.mark.slow
def test_in_a_shortage_the_weights_go_first(bundle):
    def run_out(*_):
        if not upscaler.weights.is_released:
            raise MemoryError

    said = []
    upscaler = load(bundle, report=said.append)
    expected = upscaler([IMAGE])
    upscaler.model.autoencoder.decoder.register_forward_pre_hook(run_out)
    assert np.array_equal(upscaler([IMAGE]), expected)
    assert "from the disk" in said[-1] and all(one.is_meta for one in upscaler.model.transformer.parameters())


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
    monkeypatch.setattr("image_core.upscalers.seedvr2.free_ram", lambda: 10**6)
    with pytest.raises(OutOfMemoryError, match="MB of RAM"):
        load(bundle)


@pytest.mark.parametrize("card_gb", [8, 12])
def test_1080p_gets_whole_clips_and_whole_stills_with_8_gb_of_free_ram(card_gb):
    free_vram = card_gb * 1e9 - OTHER_VRAM
    plan = make_plan(FULL_HD, free_vram, 8e9)
    assert plan.workload.batch == 65 and plan.workload.encoder_px > plan.workload.tile_px
    assert min(plan.on_device, plan.in_ram) > 0 and count_ram(FULL_HD, plan) < 0.8 * 8e9
    assert make_plan(FULL_HD, free_vram, 8e9, is_still=True).workload == Workload(1, None)


def test_a_large_card_holds_all_weights():
    assert make_plan(FULL_HD, 22e9, 8e9)[2:] == (0, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("device", "is_still"), [("cuda", False), ("cuda", True), ("mps", False)])
def test_the_counted_peaks_of_1080p_fit(device, is_still):
    free = 8e9 - OTHER_VRAM
    plan = make_plan(FULL_HD, free, free, device, is_still)
    peak = max(count_peaks(FULL_HD, plan.workload).values())
    assert peak < 0.75 * free
    assert peak + plan.on_device + (count_ram(FULL_HD, plan) if device == "mps" else 0) < 0.8 * free


def test_verify_runs_nine_frames_in_two_tiles(bundle, monkeypatch):
    def record(self, clip, workload):
        seen.append(
            (len({frame.tobytes() for frame in clip.frames}), list_tiles(clip.size, workload.tile_px, self.options))
        )
        return np.stack([clip.upsample(number) for number in range(len(clip.frames))])

    seen = []
    monkeypatch.setattr(SeedVR2Upscaler, "restore_clip", record)
    monkeypatch.setattr(SeedVR2Upscaler, "decode_latents", lambda _, frames, *__: frames)
    check = check_model(str(bundle.path), "cpu")
    [(frames, tiles)] = seen
    assert check.frames == frames == 9 and len(tiles) == 2


@pytest.mark.slow
def test_a_job_records_the_length_of_its_clips_and_resumes_with_it(bundle, tmp_path):
    def stop(progress):
        if progress.frames > 24:
            raise KeyboardInterrupt

    def run(name, batch, **arguments):
        model = load(bundle, options=UpscaleOptions(1, batch=batch))
        video = VideoOptions(cuts="off")
        return upscale(source, tmp_path / name, model=model, encoding=Encoding("ffv1"), video=video, **arguments)

    source = write_video(tmp_path / "in.mkv", [2133 * n for n in range(30)], size=(16, 16), rate=Fraction(6))
    with pytest.raises(KeyboardInterrupt):
        run("resumed.mkv", 16, progress=stop)
    assert '"batch": 17' in json.dumps(json.loads((job_folder(tmp_path / "resumed.mkv") / "manifest.json").read_text()))
    assert run("resumed.mkv", None).resumed == 24
    run("whole.mkv", 17)
    assert np.array_equal(*([frame.image for frame in read(tmp_path / name)] for name in ("resumed.mkv", "whole.mkv")))
