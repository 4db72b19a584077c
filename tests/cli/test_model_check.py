"""`models verify --run`: working models pass, broken ones fail, and a pull survives a failure."""

import json

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.errors import NotFiniteError
from image_core.models.catalogue import EMBEDDED
from osediff_video import load_upscaler
from osediff_video.workflow.models.measures import list_problems, measure_result
from osediff_video.workflow.models.picture import degrade_image, read_original
from osediff_video.workflow.models.trial import check_model, is_check_quick
from tests.support.community_models import compact, write_model

FAST = "lite-x2-fast"
FORWARD = "image_core.upscalers.compact.CompactUpscaler.forward"


def verify(*words, code=0):
    result = CliRunner().invoke(cli, ["models", "verify", *map(str, words)])
    assert result.exit_code == code, result.output
    return result


def resize(image, method):
    return np.array(Image.fromarray(image).resize((512, 384), method))


@pytest.fixture(scope="module")
def images():
    original = read_original()
    source = degrade_image(original, 2)
    return original, source, load_upscaler(FAST)([source])[0]


def test_a_working_model_passes_and_its_pictures_are_written(tmp_path):
    result = verify("--run", FAST, "--json", "-o", tmp_path / "new", "--device", "cpu", "--precision", "fp32")
    facts = json.loads(result.stdout)
    assert facts["passed"] and facts["run_s"] > 0 and facts["peak_ram_bytes"] > 1e7 and facts["machine"]["cores"]
    assert "int16" not in facts["kernel"] and "peak memory" in result.stderr
    before, after = (np.array(Image.open(tmp_path / "new" / f"{FAST}-{role}.png")) for role in ("before", "after"))
    assert before.shape == after.shape and not np.array_equal(before, after)


BROKEN = {
    "red and blue swapped": (lambda _, result: result[..., ::-1].copy(), "colours"),
    "green and blue swapped": (lambda _, result: result[..., [0, 2, 1]].copy(), "colours"),
    "black": (lambda _, result: 0 * result, "resemble"),
    "upside down": (lambda _, result: result[::-1].copy(), "resemble"),
    "bicubic": (lambda source, _: resize(source, Image.Resampling.BICUBIC), "sharper"),
    "Lanczos": (lambda source, _: resize(source, Image.Resampling.LANCZOS), "sharper"),
    "nearest": (lambda source, _: resize(source, Image.Resampling.NEAREST), "detail"),
}


@pytest.mark.parametrize("flaw", BROKEN)
def test_a_broken_result_fails(images, flaw):
    original, source, result = images
    spoil, word = BROKEN[flaw]
    assert word in " ".join(list_problems(measure_result(original, source, spoil(source, result)), 2))


def test_an_x1_model_must_repair_its_input():
    original = read_original()
    source = degrade_image(original, 1)
    assert "no better" in " ".join(list_problems(measure_result(original, source, source), 1))
    assert not list_problems(measure_result(original, source, original // 2 + source // 2), 1)


def test_a_colour_shift_of_six_code_values_passes(images):
    original, source, result = images
    assert not list_problems(measure_result(original, source, result.clip(0, 249) + 6), 2)


def test_random_weights_fail(tmp_path):
    file = write_model(tmp_path / "random.pth", compact())
    assert "--json" in verify("--run", file, code=1).stderr


@pytest.mark.parametrize(("error", "word"), [(NotFiniteError(0), "NaN"), (RuntimeError("no\nkernel"), "no kernel")])
def test_an_error_of_the_model_is_one_line_with_advice(monkeypatch, error, word):
    def fail(*_):
        raise error

    monkeypatch.setattr(FORWARD, fail)
    result = verify("--run", FAST, "--json", code=1)
    facts = json.loads(result.stdout)
    assert not facts["passed"] and word in facts["problems"][0] and facts["identity"]
    assert "--precision fp32" in result.stderr


def test_a_cache_that_cannot_be_written_does_not_fail_the_check(tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    monkeypatch.setattr("platformdirs.user_cache_path", lambda *_, **__: tmp_path / "file")
    assert "not written" in verify("--run", FAST).stderr


def test_options_of_the_run_need_it():
    assert "--run" in verify(FAST, "--device", "cpu", code=2).stderr
    assert json.loads(verify(FAST, "--json").stdout)["passed"]


@pytest.mark.slow
@pytest.mark.integration
def test_a_large_model_is_quick_only_on_a_gpu_and_fails_with_random_weights(tiny_bundle):
    assert is_check_quick(FAST) and not is_check_quick(str(tiny_bundle.path))
    check = check_model(str(tiny_bundle.path))
    assert check.measures and check.problems


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("name", sorted(folder.name for folder in EMBEDDED.iterdir()))
def test_every_bundled_model_passes(name):
    assert check_model(name).problems == []


@pytest.mark.slow
def test_the_peers_pass(shared):
    peers = shared / "data" / "peers"
    for file in (*peers.glob("[12]x*"), peers / "realesr-general-x4v3.safetensors"):
        assert check_model(str(file)).problems == [], file


@pytest.mark.slow
@pytest.mark.integration
def test_the_published_results_of_osediff_pass(shared):
    folder = shared / "data" / "bench" / "RealSR20"
    names = [path.name for path in (folder / "HR").iterdir()]
    assert len(names) == 20
    for name in names:
        pictures = (np.array(Image.open(folder / part / name)) for part in ("HR", "LR", "official_osediff"))
        assert list_problems(measure_result(*pictures), 4) == [], name
