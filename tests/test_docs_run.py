"""The TOML files and commands of the documentation, and the examples in --help, run on small inputs."""

import re
import shlex
import shutil
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import click
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import COMMANDS, cli
from docs.make_gallery.comparisons import COMPARISONS
from image_core.models import catalogue
from image_core.models.download import faces
from image_core.models.download.community import write_bundle
from image_core.networks.community.catalogue import entries
from tests.cli.test_restore_again import keep_both
from tests.image_core.models.test_models import published  # noqa: F401 - a fixture
from tests.image_core.models.test_tiny_decoder import write_tiny
from tests.support.cinema_files import write_dpx, write_exr
from tests.support.community_models import compact, write_model, write_onnx
from tests.support.media_files import sample_image, write_video
from tests.support.pairs import draw_picture, reduce_picture, save_picture, to_bytes, write_pairs
from tests.support.tiny_compact import write_clip
from tests.test_docs import PAGES, ROOT, blocks, commands_of, read

SMALLER = {
    "1080p": "72p", "720p": "54p", "4k": "96p", "300x120+640+200": "16x16+4+4", "0-449": "0",
    "450-899": "1", "22:00-07:00": "00:00-23:59",
}  # fmt: skip
"""Values that are replaced, so that a command takes seconds."""

ADDED = {
    "watch": "--once --settle 0.1",
    "train": "--set loop.steps=1 --set loop.batch=2 --set data.workers=0 --set data.holdout=1 --set data.crop_px=64",
    "finetune": "--minutes 0.01",
}
NOT_RUN = {
    r"^gui": "serves until it is interrupted, or writes to the desktop: see tests/web_ui",
    r"--cluster|--workers": "needs Ray: see tests/osediff_video/workflow/cluster",
    r"^models pull (?!sd21|adcsr|pisa-sr)": "downloads: see tests/image_core/models/test_catalogue.py",
    r"^bench": "takes minutes: see tests/cli/test_bench.py",
    r"^eval .*--(paper|also)": "downloads the weights of its metrics",
    r"^train (?!lite-one-stage)": "needs data sets or earlier stages: see tests/train",
    r"--model my-osediff": "needs the fine-tuned model: see tests/train/test_guide.py",
}
"""Commands that are only parsed, by `test_docs.py`, and why."""

TIMES_MS = sorted([*range(0, 126_000, 2780), 42_000])
"""Few frames, at the times that the pages name."""


def video(path, times=TIMES_MS, size=(24, 32)):
    path.parent.mkdir(exist_ok=True)
    return write_video(path, times, time_base=Fraction(1, 1000), size=size, last_duration=40)


def write_inputs(folder):
    """Write the files that the pages name."""
    for name in ("in.mp4", "in.mkv", "good.mp4", "result.mp4", "samples/clip.mp4", "videos/a.mp4", "incoming/a.mp4"):
        video(folder / name)
    video(folder / "result.mkv")
    video(folder / "films" / "Film.mkv")
    video(folder / "Family" / "holiday.mp4", [0, 40, 80, 120])
    video(folder / "in_x4.mp4", size=(96, 128))
    video(folder / "film.mkv", [40 * number for number in range(104)], (16, 16))  # two segments
    write_video(folder / "tape.avi", list(range(6)), time_base=Fraction(1, 25), codec="mpeg4", last_duration=1)
    shutil.copy(folder / "in.mp4", folder / "in.3gp")
    names = ["in.png", "in.tif", "in_x4.png", "result.png", "good.png", "scans/a.png", "held-out/a.png", "Family/a.jpg"]
    names += [f"{name}/{number:06}.png" for name in ("frames", "in") for number in (1, 2)]
    for name in ("samples/birthday.mp4", *(comparison.source.name for comparison in COMPARISONS.values())):
        if name.endswith(".jpg"):
            names.append(name)
        else:
            video(folder / name, [0, 40, 80, 120])
    for name in (*names, "RealSR/LR/a.png"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(sample_image(0, 32, 32)).save(folder / name)
    (folder / "IMAGES").mkdir()
    for number in range(4):
        Image.fromarray(sample_image(number, 400, 400)).save(folder / "IMAGES" / f"{number}.png")
    write_pairs(folder / "pairs")
    for name in ("high", "low"):
        (folder / "pairs" / name).rename(folder / name.upper())
    (folder / "train").symlink_to(ROOT / "train")


def prepare(words, request):
    """Provide what only some commands need."""
    line = " ".join(words)
    if "4x-UltraSharp.pth" in words:
        write_model(Path("4x-UltraSharp.pth"), compact())
    if "2x-model.onnx" in words:
        pytest.importorskip("onnxruntime")
        write_onnx(Path("2x-model.onnx"), compact(2))
    for entry in (entry for name, entry in entries().items() if name in words and name not in catalogue.installed()):
        files = {role: write_model(Path(f"{role}.pth"), compact(entry.scale)) for role in entry.files}
        catalogue.models_folder().mkdir(parents=True, exist_ok=True)
        write_bundle(entry, files, catalogue.models_folder() / entry.name)
    if line.startswith("models export"):
        pytest.importorskip("onnxscript")
    if "--faces" in words and not faces.is_installed():
        faces.get_folder().mkdir(parents=True)
        shutil.copy(request.getfixturevalue("shared") / "data/peers" / faces.DETECTOR, faces.get_folder())
        write_model(faces.get_folder() / faces.RESTORER, compact(1))
    if "scan_4k/" in words:
        for number in (1001, 1002):
            write_dpx(Path(f"scan/shot.{number}.dpx"), number, size=(32, 48))
            write_exr(Path(f"plate/shot.{number}.exr"), np.float16(draw_picture(number)), number)
    if "taesd" in words:
        write_tiny(Path("taesd"))
    if "bluray.mkv" in words:
        frames = [np.roll(draw_picture(number // 14), number, 1) for number in range(42)]
        write_clip(Path("bluray.mkv"), [to_bytes(frame) for frame in frames])
        write_clip(Path("dvd.mkv"), [to_bytes(reduce_picture(frame)) for frame in frames])
    if "TV/print (Standard).jpg" in words:
        save_picture(Path("Family/print.jpg"), draw_picture(0))
        keep_both(Path("Family/print.jpg"), "print (Standard).jpg", folder="TV")
    if line.startswith("eval results/ references/"):
        if not Path("results").exists():
            shutil.copytree("scans", "results")
        shutil.copytree("results", "references", ignore=shutil.ignore_patterns(".*"), dirs_exist_ok=True)
    if re.search(r"sd21|adcsr|pisa-sr|^models import", line):
        request.getfixturevalue("published")
        if line.startswith("models pull"):
            shutil.rmtree("data/models/sd21", ignore_errors=True)  # the pages show alternatives
        elif "sd21" in words and not Path("data/models/sd21").exists():
            run(["models", "pull", "sd21"])
    if line.startswith("models import") and not Path("osediff.pkl").exists():
        shutil.rmtree("data/models/sd21", ignore_errors=True)
        shutil.copytree(request.getfixturevalue("tiny_base"), "stable-diffusion-2-1-base")
        shutil.copytree(request.getfixturevalue("tiny_ram"), ".", dirs_exist_ok=True)
        shutil.copy(request.getfixturevalue("tiny_weights"), "osediff.pkl")


def run(words):
    """Run one command, and return its standard output."""
    if "-" in words:
        stream = Path(video(Path("stream.mkv"), TIMES_MS[:3])).read_bytes()
        done = subprocess.run([sys.executable, "-m", "cli", *words], input=stream, capture_output=True)
        assert done.returncode == 0 and done.stdout, f"{words}: {done.stderr}"
        return ""
    outcome = CliRunner().invoke(cli, words, catch_exceptions=False)
    assert outcome.exit_code == 0 and "without effect" not in outcome.output, f"{words}: {outcome.output}"
    return outcome.stdout


def small(words):
    """Return a command with small sizes, and free to replace what the one before it wrote."""
    command = cli.get_command(click.Context(cli), words[0])
    replaces = any("--overwrite" in option.opts for option in command.params) and "-" not in words
    words = ["72p" if (before, word) == ("--size", "auto") else SMALLER.get(word, word) for before, word in
             zip(["", *words], words, strict=False)]  # fmt: skip
    return [
        *words,
        *" ".join(ADDED.get(word, "") for word in words[:2]).split(),
        *(["--overwrite"] if replaces else []),
    ]


def help_examples():
    commands = {name: cli.get_command(click.Context(cli), name) for name in COMMANDS}
    examples = {name: getattr(command, "examples", {}).values() for name, command in commands.items()}
    return [[name, *shlex.split(line)] for name, lines in examples.items() for line in lines]


SCRIPTS = {str(path.relative_to(ROOT)): list(commands_of(read(path))) for path in PAGES} | {"--help": help_examples()}
TOML = [(path.name, block) for path in PAGES for block in blocks(read(path), "toml")]


@pytest.fixture
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_data_path", lambda *_, **__: tmp_path / "data")
    return tmp_path


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("block", [block for _, block in TOML], ids=[name for name, _ in TOML])
def test_toml_of_the_pages_makes_a_video(block, here):
    (here / "mine.toml").write_text(block)
    video(here / "in.mkv", [0, 40, 80])
    flag = "--shots" if "[[shot]]" in block else "--preset-file"
    run(["upscale", "in.mkv", flag, "mine.toml", "--device", "cpu"])


@pytest.mark.slow
@pytest.mark.parametrize("page", [name for name, commands in SCRIPTS.items() if commands])
def test_commands_of_a_page_run_in_their_order(page, here, request):
    write_inputs(here)
    (here / "shots.toml").write_text(next(block for _, block in TOML if "[[shot]]" in block))
    for words in SCRIPTS[page]:
        if not any(re.search(pattern, " ".join(words)) for pattern in NOT_RUN):
            prepare(words, request)
            run(small(words))


def test_every_exception_is_needed():
    lines = [" ".join(words) for commands in SCRIPTS.values() for words in commands]
    assert all(any(re.search(pattern, line) for line in lines) for pattern in NOT_RUN)
