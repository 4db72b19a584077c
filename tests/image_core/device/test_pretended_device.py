"""Every way of the program on a device that is not there (tests/support/pretended.py): same images, few transfers."""

import json
import subprocess
import sys
from fractions import Fraction
from functools import cache

import numpy as np
import pytest
import torch
from PIL import Image
from safetensors.torch import save_file
from torchvision.models.optical_flow import raft_small

from image_core.device.processor import processor_features
from image_core.models.catalogue import EMBEDDED
from image_core.models.importers.osediff import Ingredients, import_official, make_bundle
from tests.support.media_files import sample_image, write_video
from tests.support.tiny_models import write_base, write_weights
from tests.support.tiny_ram import ADAPTERS, WEIGHTS, write_ram
from tests.support.train_recipes import ENVIRONMENT, write_images

KINDS = ["cuda", "mps"]
ONCE = ("storage/", "prompts/", "models/", "unet_folding", "bicubic")
"""What crosses once for all frames: weights and texts."""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """What tests/support/pretended_run.py works on."""
    folder = tmp_path_factory.mktemp("pretended")
    base, ram = write_base(folder / "base"), folder / "ram"
    weights = write_weights(base, folder / "osediff.pkl")
    import_official(base, weights, folder / "tiny", merge=False)
    ram.mkdir()
    write_ram(ram)
    parts = Ingredients(base, weights, tagger=ram / WEIGHTS, dape=ram / ADAPTERS)
    make_bundle(parts, folder / "tagging", merge=True, half=False)
    draw = np.random.default_rng(5)
    Image.fromarray(draw.integers(0, 256, (40, 56, 3), dtype=np.uint8)).save(folder / "in.png")
    images = [np.clip(sample_image(n, 48, 64) + draw.integers(-20, 20, (48, 64, 3)), 0, 255) for n in range(5)]
    # x264's AVX-512 code reads memory that nobody wrote, and would make another clip in each run
    options = {"x264-params": "asm=avx2"} if "avx512f" in processor_features() else None
    write_video(folder / "in.mkv", [40 * n for n in range(5)], time_base=Fraction(1, 1000), last_duration=40,
                images=[image.astype(np.uint8) for image in images], size=(48, 64), options=options)  # fmt: skip
    torch.manual_seed(0)
    save_file(raft_small(weights=None, progress=False).state_dict(), folder / "raft.safetensors")
    write_images(folder / "images")
    return folder


@cache
def measured(kind, part, folder):
    """Return what the process measured; its errors are shown where it fails."""
    command = [sys.executable, "-m", "tests.support.pretended_run", kind, part]
    done = subprocess.run(command, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True, timeout=1800)
    assert not done.returncode, done.stderr[-3000:]
    return json.loads(done.stdout.splitlines()[-1])


def check(results, prefix):
    """Within 2 code values of the CPU, in at most 0.1 % of the samples: sums are taken in another order."""
    checked = {name: value for name, value in results.items() if name.startswith(prefix)}
    assert checked and {n: v for n, v in checked.items() if v[0] > 2 or v[1] > 0.001} == {}


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_images_and_videos_are_those_of_the_cpu_and_little_crosses(kind, folder):
    results = measured(kind, "quick", folder)
    check(results, "image")
    check(results, "video")
    if kind == "cuda":  # frames stay there, for all stages; see tests/osediff_video/test_devices.py
        return
    assert results["threads"] <= 1  # an Apple GPU bears no two at once
    crossed = {"up": 0, "down": 0, "wait": 0}
    for line, count in results["transfers"].items():
        if not any(part in line for part in ONCE):
            crossed[line.split()[0]] += count
    assert crossed["up"] <= 1 and crossed["down"] <= 1, results["transfers"]  # five frames are one batch
    assert crossed["wait"] <= crossed["down"] + crossed["up"], results["transfers"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_images_of_lite_are_those_of_the_cpu(kind, folder):
    check(measured(kind, "pictures", folder), "cascade")


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_an_edited_step_the_successors_and_the_pipeline_are_as_on_the_cpu(kind, folder):
    results = measured(kind, "one step", folder)
    assert results["edit"][0] > 2
    check(results, "image")
    check(results, "video")


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_videos_at_x4_are_those_of_the_cpu(kind, folder):
    check(measured(kind, "x4", folder), "video")


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_images_at_x4_are_those_of_the_cpu(kind, folder):
    check(measured(kind, "x4", folder), "image")


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_every_way_gives_the_images_of_the_cpu(kind, folder):
    results = measured(kind, "pictures", folder)
    for prefix in ("image", "half", "video"):
        check(results, prefix)
    assert max(results[name][0] for name in ("cascade lite", "cascade lite tones")) <= 2
    assert results["preview"] > 0 and results["probe"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_every_bundled_model_has_the_stages_and_the_frames_of_the_cpu(kind, folder):
    results = measured(kind, "bundled", folder)
    chains = [value for name, value in results.items() if name.startswith("stages")]
    assert len(chains) == len([*EMBEDDED.iterdir(), "best"])
    for on_cpu, on_gpu in chains:  # where frames stay on the host, `Detail` hands a part of its work to two stages
        assert on_cpu == [name for name in on_gpu if kind == "cuda" or name not in ("Preprocess", "Postprocess")]
    check(results, "video")
    assert all(value[0] <= 1 for name, value in results.items() if name.startswith("half")), results
    for name, downloads in results.items():  # once from each network; on CUDA frames stay there instead
        assert kind == "cuda" or not name.startswith("downloads") or 0 < downloads <= (1 if "x2" in name else 2), (
            results
        )


@pytest.mark.slow
def test_every_chain_uses_an_apple_gpu_from_one_thread(folder):
    """Two at once end the process there."""
    assert set(measured("mps", "threads", folder).values()) == {1}


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_shortage_of_memory_in_any_words_steps_down(kind, folder):
    results = measured(kind, "shortage", folder)
    assert len(results) == 9
    assert all(said and level <= 1 and share < 0.001 for level, share, said in results.values()), results


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_training_and_fine_tuning_use_the_device_and_learn_as_on_the_cpu(kind, folder):
    results = measured(kind, "training", folder)
    assert len(results) == 6
    assert all(difference < 1e-3 and used == ["cpu", kind] for difference, used in results.values()), results
