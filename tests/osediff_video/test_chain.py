"""The contract of every chain: a whole, a killed and resumed, a split and a distributed job give the same bits."""

import random
import subprocess
import sys

import numpy as np
import psutil
import pytest
from click.testing import CliRunner

from benchmarks.output_hashes import CLEAN, write_models, write_source
from cli.main import cli
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler
from osediff_video.chain import build_pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from tests.support.media_files import packets
from tests.support.ray_nodes import ENVIRONMENT, PATIENCE_S, finished, wait_until, words_of
from tests.support.seedvr2_files import write_seedvr2
from tests.support.tiny_successors import write_adcsr, write_pisa_sr

pytestmark = pytest.mark.integration

MODELS = {
    "lite-x2": [["--no-reuse"], ["--no-fuse"], ["--strength", "0.6"], ["--deblur", "0.3"]],
    "lite": [["--temporal", "latent"], ["--no-fuse"], ["--keep-tones"]],
    "lite-faithful": [["--temporal", "latent"], ["--color-fix", "adain"]],
    "x2.safetensors": [["--color-fix", "adain"], ["--keep-tones"]],
    "sd": [["--temporal", "latent"], ["--fuse"]],
}
"""Each model with options of its own, of which a chain takes one."""

OPTIONS = [
    ["--prefilter", "x1.safetensors"],
    ["--grain", "2"],
    ["--shots", "shots.toml"],
    ["--cuts", "cuts.txt"],
    ["--guard"],
]
"""Options of all models, of which a chain takes any."""

FIXED = {
    "no cuts for the blend": ["--model", "lite-x2", "--temporal", "off"],
    "statistics after a prefilter": ["--model", "x2.safetensors", "--color-fix", "adain", *OPTIONS[0]],
    "a scene's settings alone": ["--model", "lite-x2", "--temporal", "off", "--cuts", "off", *OPTIONS[2]],
    "after the restoration": ["--model", "x2.safetensors", "--prefilter", "lite-x2", "--grain", "auto", *OPTIONS[2]],
    "every frame": ["--model", "lite", "--detail-every", "1"],
    "regions": ["--model", "x2.safetensors", "--prefilter", "lite-x2", "--detail-every", "auto"],
    "anchors across segments": ["--model", "x2.safetensors", "--prefilter", "lite-x2", "--detail-every", "5"],
    "deinterlaced": ["--model", "lite-x2", "--deinterlace", "fields"],
    "cascade": ["--model", "lite"],
    "a clean cascade": ["--model", "lite-faithful", *(f"--{name}=0" for name in CLEAN)],
    "adcsr": ["--model", "distilled", "--detail-every", "5"],
    "adcsr after the restoration": ["--model", "distilled", "--prefilter", "lite-x2", "--detail-every", "auto"],
    "pisa-sr": ["--model", "dual", "--fidelity", "0.7", "--temporal", "latent", "--tile", "128"],
    "pisa-sr after the restoration": ["--model", "dual", "--prefilter", "lite-x2", "--detail-every", "auto"],
    "seedvr2": ["--model", "clips", "--batch", "17", "--scale", "1", *OPTIONS[2], "--guard"],
}
"""Chains that are easy to get wrong."""


def drawn(seed):
    draw, model = random.Random(seed), list(MODELS)[seed % len(MODELS)]
    options = [draw.choice(MODELS[model]), *(words for words in OPTIONS if draw.random() < 0.5)]
    return ["--model", model, *(word for words in options for word in words)]


def chains(seeds, names):
    every = {name: FIXED[name] for name in names} | {f"seed {seed}": drawn(seed) for seed in seeds}
    return pytest.mark.parametrize("words", every.values(), ids=every)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A source of three segments, with a noisy scene across the first boundary and repeats across the second."""
    folder = tmp_path_factory.mktemp("chain")
    write_source(folder / "in.mkv", height=48, width=72)
    write_models(folder)
    write_adcsr(folder / "distilled")
    write_pisa_sr(folder / "dual", folder / "sd")
    write_seedvr2(folder / "clips")
    (folder / "cuts.txt").write_text("3\n4.67\n7.5\n")
    (folder / "shots.toml").write_text("[[shot]]\nstart = 3.5\nstrength = 0.5\ngrain = 3\n[[shot]]\nstart = 8.5\n")
    return folder


@pytest.fixture(autouse=True)
def _in_the_folder(folder, monkeypatch):
    monkeypatch.chdir(folder)


def command(name, target, words):
    return [name, "in.mkv", "-o", str(target), "--scale", "2", "--codec", "ffv1", "--device", "cpu", *words]


def call(words):
    outcome = CliRunner().invoke(cli, words)
    assert outcome.exit_code == 0, outcome.output
    return outcome.output


def in_one_run(target, words):
    call(command("upscale", target, words))
    return packets(target, "video")


def by_segments(target, words):
    call(command("plan", target, words))
    for segments in ("2-2", "0-0", "1-1"):
        call(command("upscale", target, [*words, "--segments", segments]))
    call(["assemble", str(target)])
    return packets(target, "video")


def started(target, words):
    arguments = [sys.executable, "-m", "cli", *command("upscale", target, words)]
    return subprocess.Popen(arguments, env=ENVIRONMENT, stderr=target.with_suffix(".log").open("wb"))


def killed_and_resumed(target, words):
    process = started(target, words)
    wait_until(lambda: finished(target) or process.poll() is not None)
    process.kill()
    process.wait()
    assert finished(target) or target.exists(), target.with_suffix(".log").read_text()
    return in_one_run(target, words)


def describe_children(process):
    return " ".join(words_of(child) for child in psutil.Process(process.pid).children())


def by_workers(target, words):
    process = started(target, [*words, "--workers", "2"])
    process.log = target.with_suffix(".log")
    wait_until(lambda: "/raylet/raylet " in describe_children(process), process)
    children = describe_children(process)
    assert process.wait(PATIENCE_S) == 0, process.log.read_text()
    assert "dashboard.py" not in children  # it starts first, and would query cloud metadata services
    return packets(target, "video")


@pytest.mark.ci_cases("statistics after a prefilter")
@chains(range(5, 10), FIXED)
def test_a_split_job_gives_the_bits_of_a_whole_run(words, tmp_path):
    assert by_segments(tmp_path / "split.mkv", words) == in_one_run(tmp_path / "whole.mkv", words)


@pytest.mark.slow
@chains(range(5), ["deinterlaced", "seedvr2"])
def test_a_killed_job_resumes_to_the_bits_of_a_whole_run(words, tmp_path):
    assert killed_and_resumed(tmp_path / "resumed.mkv", words) == in_one_run(tmp_path / "whole.mkv", words)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@chains([1], ["after the restoration", "pisa-sr"])
def test_a_distributed_job_gives_the_bits_of_a_whole_run(words, tmp_path):
    pytest.importorskip("ray", reason="needs ray: pip install '.[cluster]'")
    assert by_workers(tmp_path / "distributed.mkv", words) == in_one_run(tmp_path / "whole.mkv", words)


@pytest.mark.slow
@pytest.mark.parametrize("temporal", ["pixel", "off"])
def test_the_damage_of_the_source_changes_at_its_cuts(folder, temporal):
    """Or the tests above would miss a segment that takes another scene's."""
    order = Order(folder / "in.mkv", folder / "none.mkv", 2, Encoding("ffv1"), VideoOptions(temporal=temporal))
    frames = [
        frame for _, frame in build_pipeline(plan_video(order), load_upscaler("lite-x2", UpscaleOptions(2))).frames()
    ]
    noisy = [bool(frame.damage and frame.damage.denoise > 0.2) for frame in frames]
    assert np.flatnonzero(noisy).tolist() == list(range(18, 28))
