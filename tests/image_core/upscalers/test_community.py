"""Models of others, in one file: recognised, run at their own scale, and refused with the reason."""

import sys
import zipfile

import numpy as np
import pytest
import torch
from click.testing import CliRunner
from PIL import Image
from safetensors.torch import save_file

from cli.main import cli
from image_core.device.tiling import even_tile, starts
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.images import resize_bicubic, to_images, to_tensor
from image_core.kernel.choice import find_kernel
from image_core.models.catalogue import advised_scale, find_model
from image_core.models.load_generator import load_generator
from image_core.models.mixing import mix_models
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.choice import choose_model
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale
from tests.support.community_models import compact, swin, write_model
from tests.support.media_files import write_video
from tests.support.tiny_lite import sample_images

pytest.importorskip("spandrel")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("models")


@pytest.fixture(scope="module")
def model(folder):
    return write_model(folder / "4x my model.pth", compact())


@pytest.fixture(scope="module")
def image():
    """A smooth image: what a resize makes of noise hangs on the last bit of its filter."""
    small = sample_images(1, 6, 8)[0]
    return np.asarray(Image.fromarray(small).resize((43, 31), Image.Resampling.BICUBIC))


def run(path, images, size=None, engine="torch", **options):
    return load_upscaler(str(path), UpscaleOptions(**options), device="cpu", engine=engine)(images, size)


def apart(one, other):
    return int(np.abs(one.astype(int) - other).max())


@pytest.mark.parametrize("network", [compact, swin])
@pytest.mark.parametrize("suffix", [".pth", ".safetensors"])
def test_the_images_are_those_of_the_network(folder, image, network, suffix):
    own = network()
    path = write_model(folder / f"{network.__name__}{suffix}", own)
    scale = advised_scale(str(path))
    with torch.inference_mode():
        expected = own((to_tensor([image]) / 2 + 0.5).contiguous()) * 2 - 1
    expected = to_images(expected[..., : 31 * int(scale), : 43 * int(scale)], np.uint8)[0]
    assert expected.shape == (31 * scale, 43 * scale, 3)
    for engine in ("torch", "auto"):  # the kernel computes the same, or is left out where a layer cannot be replaced
        result = run(path, [image], engine=engine, scale=scale, keep_grid=True)[0]
        # the odd side was padded for windows of 8 pixels: the last ones see other neighbours
        assert apart(result[:32, :32], expected[:32, :32]) <= 1


@pytest.mark.skipif(find_kernel() is None, reason="no library was built for this processor")
def test_the_kernel_computes_unasked(model):
    assert choose_model(str(model), "cpu").engine == "kernel"
    assert load_upscaler(str(model), device="cpu").kernel != "none"


def test_another_size_is_that_of_the_network_resized(model, image):
    own = run(model, [image])[0]
    assert own.shape == (124, 172, 3)
    for height, width in ((62, 86), (70, 100), (248, 344)):
        expected = Image.fromarray(own).resize((width, height), Image.Resampling.BICUBIC)
        found = run(model, [image], (height, width))[0]
        # that of Pillow was rounded twice more
        assert np.abs(found.astype(float) - np.asarray(expected)).mean() < 0.6 and found.shape == (height, width, 3)


def test_tiles_show_no_seam_and_are_no_more_than_needed(model, image):
    assert apart(run(model, [image], tile_px=128, tile_overlap_px=64)[0], run(model, [image])[0]) <= 1
    for length in (10, 100, 101, 180, 400):
        tile = even_tile((length,), 100, 8)
        assert tile <= 100 and len(starts(length, tile, 8)) == len(starts(length, 100, 8))
    assert even_tile((101, 40), 100, 8) < 60


def test_strength_and_tones_steer_it_as_any_model(model, image):
    plain, large = run(model, [image])[0], resize_bicubic(image, 124, 172)
    assert apart(run(model, [image], strength=0)[0], large) == 0 < apart(plain, large)
    half = run(model, [image], strength=0.5)[0]
    assert apart(half, (plain.astype(float) + large) / 2) <= 1
    kept = run(model, [image], keep_tones=True)[0]
    means = [picture[:112, :160].reshape(7, 16, 10, 16, 3).mean((1, 3)) for picture in (kept, large)]
    assert np.abs(means[0] - means[1]).max() < 0.6


def test_a_model_is_known_by_its_weights(folder, model):
    renamed = folder / "other.pth"
    renamed.write_bytes(model.read_bytes())
    sharper = compact()
    sharper.body[0].weight.mul_(1.01)
    changed = write_model(folder / "changed.pth", sharper)
    one, same, other = (
        load_upscaler(str(path), device="cpu").identity.split()[-2] for path in (model, renamed, changed)
    )
    assert one == same == find_model(str(model)).config.files[model.name][:16] != other


def test_a_file_without_a_hash_verifies_until_it_is_unreadable(tmp_path):
    path = write_model(tmp_path / "model.pth", compact())
    intact = CliRunner().invoke(cli, ["models", "verify", str(path)])
    assert intact.exit_code == 0 and "no hash" in intact.output
    content = path.read_bytes()
    path.write_bytes(content[: len(content) // 2])
    truncated = CliRunner().invoke(cli, ["models", "verify", str(path)])
    assert truncated.exit_code == 1 and path.name in truncated.output


@pytest.mark.slow
@pytest.mark.integration
def test_a_video_is_made_by_it_once(tmp_path, model):
    source = write_video(tmp_path / "in.mp4", [0, 512, 1024], size=(32, 48))
    made = upscale(source, tmp_path / "out.mkv", model=str(model), device="cpu")
    assert made.frames == 3 and made.verification.ok
    assert upscale(source, made.target, model=str(model), device="cpu").already_finished


@pytest.mark.parametrize("options", [{"temporal": "latent"}, {"fuse": True}, {"uncertainty": "maps"}])
def test_what_needs_a_latent_is_refused(tmp_path, model, options):
    source = write_video(tmp_path / "in.mp4", [0, 512], size=(32, 48))
    with pytest.raises(CheckpointError, match=r"4x my model\.pth.*latent"):
        upscale(source, tmp_path / "out.mkv", model=str(model), video=VideoOptions(**options), encoding=Encoding())


class RunsCode:
    def __reduce__(self):
        return print, ("ran",)


def broken():
    network = compact()
    network.body[0].weight[0] = float("nan")
    return network.state_dict()


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (lambda: compact(channels=1).state_dict(), "Compact, a model for SR with 1 channels"),
        (lambda: {"weight": torch.zeros(2)}, "of no architecture that spandrel knows"),
        (lambda: {"params": RunsCode()}, "not a file of weights"),
        (lambda: {"state": {0: torch.zeros(2)}}, "holds no tensors by name"),
        (lambda: compact().state_dict() | {"body.0.weight": torch.zeros(16, 3, 5, 5)}, "damaged"),
        (broken, "no finite numbers"),
    ],
)  # fmt: skip
def test_other_files_are_refused(tmp_path, capsys, content, reason):
    torch.save(content(), tmp_path / "model.pth")
    with pytest.raises(CheckpointError, match=reason):
        load_upscaler(str(tmp_path / "model.pth"))
    assert "ran" not in capsys.readouterr().out


@pytest.mark.parametrize("options", [{"prompt": "a cat"}, {"guidance": 2.0}, {"fast": True}, {"compile": True}])
def test_what_it_does_not_have_is_refused(model, options):
    name = next(iter(options))
    with pytest.raises(CheckpointError, match=f"does not support (--)?{name}"):
        load_upscaler(str(model), UpscaleOptions(**options))


def test_what_takes_a_model_apart_says_what_it_needs(tmp_path, model):
    bundle = find_model(str(model))
    for work in (lambda: load_generator(bundle), lambda: mix_models(bundle, bundle, 0.5, tmp_path / "mixed")):
        with pytest.raises(CheckpointError, match=r"4x my model\.pth: is (not a diffusion model|a single file)"):
            work()


@pytest.mark.integration
def test_a_missing_file_or_library_is_said(monkeypatch, tmp_path):
    with pytest.raises(CheckpointError, match="no such file"):
        load_upscaler(str(tmp_path / "model.pth"))
    monkeypatch.setitem(sys.modules, "spandrel", None)
    with pytest.raises(ModelNotFoundError, match="spandrel"):
        load_upscaler(str(write_model(tmp_path / "model.safetensors", torch.nn.Linear(2, 2))))


def test_safetensors_are_known_by_their_content(tmp_path):
    save_file(compact().state_dict(), tmp_path / "model.sft")
    assert find_model(str(tmp_path / "model.sft")).config.files


@pytest.mark.filterwarnings("ignore")
def test_intact_files_that_cannot_be_read_safely_are_not_called_damaged(tmp_path):
    with zipfile.ZipFile(tmp_path / "script.pt", "w") as archive:  # torch 2.16 cannot write TorchScript
        for name in ("data.pkl", "constants.pkl"):
            archive.writestr(f"script/{name}", b"\x80\x02).")
    torch.save(compact().state_dict(), tmp_path / "four.pth", pickle_protocol=4)
    torch.save(compact().state_dict(), tmp_path / "old.pth", pickle_protocol=5, _use_new_zipfile_serialization=False)
    for name, said in (("script.pt", "TorchScript"), ("four.pth", "protocol 4"), ("old.pth", "protocol 5")):
        with pytest.raises(CheckpointError, match=said):
            find_model(str(tmp_path / name))
