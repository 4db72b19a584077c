"""`train demo` runs the whole method, here for two steps per run. tests/miniature trains it in full."""

import re
import shutil

import av
import pytest
import torch
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.bundle import read_bundle
from image_core.errors import RecipeError
from image_core.models.importers.base import load_unet, load_vae
from image_core.models.load_generator import load_generator
from image_core.prompts.embedding import Prompts
from tests.support.training_runs import learnt, same
from train.demo.base import TIMESTEPS
from train.demo.figures import draw_chart
from train.demo.results import collect_curves, read_curve
from train.demo.runs import prepare_demo
from train.demo.scores import GroundTruth, unsharp
from train.losses import shift_tolerant
from train.runs import Run
from train.stage import build_stage
from train.state import averaged, load_partial, read_run

pytestmark = pytest.mark.integration

SHORT = ("loop.steps=2", "loop.batch=1", "loop.warmup_steps=0", "loop.log_every=1", "data.holdout=1")
SMALL = {
    "drawings.COUNT": 4,
    "drawings.SIDE_PX": 64,
    "video.TAGS": ("dots",),
    "video.FRAMES": 2,
    "video.WARMUP_FRAMES": 0,
    "video.SIDE_PX": 64,
}
LPIPS_PACKAGE = shift_tolerant.PACKAGE
CPU = torch.device("cpu")


@pytest.fixture(scope="module", autouse=True)
def small():
    """Make the demo small, and hide the extra `train`."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(shift_tolerant, "PACKAGE", "no_such_package")
        for name, value in SMALL.items():
            patch.setattr(f"train.demo.{name}", value)
        yield


def train_demo(folder, *words, exit_code=0):
    result = CliRunner().invoke(cli, ["train", "demo", "-o", str(folder), *(f"--set={one}" for one in SHORT), *words])
    assert result.exit_code == exit_code, (result.output, result.exception)
    return result.output


@pytest.fixture(scope="module")
def demo(tmp_path_factory):
    folder = tmp_path_factory.mktemp("demo")
    output = train_demo(folder)
    assert "without LPIPS" in output and "warning" not in output
    return folder


@pytest.mark.slow
def test_the_page_shows_the_figures_the_videos_and_the_controls(demo):
    page = (demo / "index.html").read_text()
    files = re.findall(r'src="(.+?)"', page)
    assert files == ["comparison.png", "off.mp4", "default.mp4", "latent.mp4", "losses.png"]
    for name in files[1:4]:
        with av.open(str(demo / name)) as video:
            assert len(list(video.decode())) == SMALL["video.FRAMES"]
    for name in ("losses.png", "comparison.png"):
        with Image.open(demo / name) as figure:
            figure.verify()
    assert "without LPIPS" in page
    assert "<td>unsharp mask" in page and "<td>--temporal-strength 0.95" in page
    for curves in collect_curves(prepare_demo(demo, SHORT)).values():
        assert all(list(curve) == [1, 2] for curve in curves.values())


@pytest.mark.slow
def test_the_base_holds_the_trained_networks(demo):
    assert same(load_vae(demo / "base").state_dict(), averaged(read_run(demo / "vae")))
    assert same(load_unet(demo / "base").state_dict(), averaged(read_run(demo / "unet")))


@pytest.mark.slow
def test_only_adapters_and_the_first_layer_learn_and_vsd_moves_them(demo):
    with_vsd, without_vsd = (averaged(read_run(demo / name)) for name in ("with-vsd", "without-vsd"))
    moved = [name for name in with_vsd if not torch.equal(with_vsd[name], without_vsd[name])]
    assert all(".lora_" in name or "unet.conv_in." in name for name in moved)
    assert {name.split(".")[3] for name in moved if ".vae." in name} == {"encoder", "quant_conv"}


@torch.no_grad()
def test_the_imported_model_computes_what_was_trained(demo):
    recipe, folder, _ = prepare_demo(demo, SHORT).with_vsd
    stage = build_stage(recipe, CPU)
    assert len(stage.parts.alpha_bars) == TIMESTEPS
    image = torch.rand(1, 3, 32, 32, generator=torch.Generator().manual_seed(0)) * 2 - 1
    untrained = stage.image(image, "dots")
    load_partial(stage.parts.restorer, averaged(read_run(folder)), "run")
    trained = stage.image(image, "dots")
    bundle = read_bundle(demo / "model")
    imported = load_generator(bundle)(image, Prompts(bundle)("dots"))
    assert (imported - trained).abs().max() < 0.01 * (untrained - trained).abs().max()


@pytest.mark.slow
def test_timesteps_beyond_the_schedule_of_the_base_are_refused(demo):
    with pytest.raises(RecipeError, match=f"vsd.high.*{TIMESTEPS}"):
        build_stage(prepare_demo(demo, (*SHORT, "vsd.high=980")).with_vsd.recipe, CPU)


def test_a_loss_that_never_started_has_an_empty_chart():
    assert draw_chart("VSD", {"with VSD": {}}) != draw_chart("VSD", {"with VSD": {1: 1.0, 2: 0.5}})


@pytest.mark.slow
def test_the_control_finds_the_mask_that_undoes_a_blur():
    sharp = list(torch.rand(2, 3, 32, 32, generator=torch.Generator().manual_seed(0)) - 0.5)
    blurred = unsharp(sharp, 1.0, -0.5)
    truth = GroundTruth(sharp)
    sharpened = unsharp(blurred, *truth.find_best_unsharp(blurred))
    assert truth.measure_distance(sharp) == 0
    assert truth.measure_distance(sharpened) < 0.25 * truth.measure_distance(blurred)


@pytest.mark.slow
def test_stopping_in_every_run_and_repeating_change_nothing(demo, tmp_path):
    for _ in range(4):
        assert "stopped at step 1" in train_demo(tmp_path, "--minutes", "1e-9")
        assert not (tmp_path / "model").exists()
    train_demo(tmp_path)
    assert "images_per_s" not in train_demo(tmp_path)
    assert same(learnt(tmp_path / "with-vsd"), learnt(demo / "with-vsd"))
    for name in ("comparison.png", "losses.png", "index.html"):
        assert (tmp_path / name).read_bytes() == (demo / name).read_bytes()


@pytest.mark.slow
def test_the_two_generators_differ_by_vsd_alone(demo, tmp_path):
    folder = shutil.copytree(demo, tmp_path / "demo", ignore=shutil.ignore_patterns("with*-vsd"))
    assert "warning: with-vsd" in train_demo(folder, "--set", "vsd.from_step=2")
    assert same(averaged(read_run(folder / "with-vsd")), averaged(read_run(folder / "without-vsd")))


@pytest.mark.slow
def test_with_the_extra_both_generators_learn_from_lpips(tmp_path, monkeypatch):
    monkeypatch.setattr(shift_tolerant, "PACKAGE", LPIPS_PACKAGE)
    assert "without LPIPS" not in train_demo(tmp_path) + (tmp_path / "index.html").read_text()
    curves = collect_curves(prepare_demo(tmp_path, SHORT))["Generator: LPIPS"]
    assert [list(curve) for curve in curves.values()] == [[1, 2], [1, 2]]


@pytest.mark.slow
def test_every_run_can_be_validated(tmp_path):
    train_demo(tmp_path, "--set=loop.validate_every=2", "--set=loop.sample_every=2")
    assert all("held_out/" in (run.folder / "log.jsonl").read_text() for run in prepare_demo(tmp_path))


@pytest.mark.slow
def test_check_tries_every_run(tmp_path):
    assert train_demo(tmp_path, "--check").count("a step:") == 4


@pytest.mark.slow
def test_upscale_takes_the_model_and_a_file(demo, tmp_path):
    words = ["upscale", str(demo / "off.mp4"), "-o", str(tmp_path / "out.mp4"), "--model", str(demo / "model")]
    result = CliRunner().invoke(cli, [*words, "--prompt", "dots"])
    assert result.exit_code == 0, result.output


def test_a_users_model_is_not_replaced(tmp_path):
    (tmp_path / "model").mkdir()
    assert "--output" in train_demo(tmp_path, exit_code=1)
    assert [path.name for path in tmp_path.iterdir()] == ["model"]


def test_a_log_with_repeated_and_broken_lines_is_read(tmp_path):
    (tmp_path / "log.jsonl").write_text('{"step": 1, "loss": 5}\n{"step": 2, "lo\n{"step": 1, "loss": 4}\n')
    assert read_curve(Run(None, tmp_path), "loss") == {1: 4}
