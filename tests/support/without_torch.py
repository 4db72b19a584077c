"""Use everything that the small installation offers, in the current folder: python without_torch.py CLIP

.ci/small runs it, and then again with --vulkan in place of the clip, once ncnn is installed.
"""

import os
import re
import shlex
import sys
from itertools import product
from pathlib import Path
from unittest.mock import patch

import numpy as np
from click.testing import CliRunner
from PIL import Image
from safetensors.numpy import save_file

from cli.main import cli
from cli.web_ui import routes  # noqa: F401
from cli.web_ui.controls import Controls
from cli.web_ui.facts import setup_facts
from cli.web_ui.folders import make_folders
from cli.web_ui.models import Models
from cli.web_ui.serve import working
from cli.web_ui.work import carry_out
from image_core.device.installation import is_small
from image_core.engines.vulkan.gpus import find_gpu
from osediff_video import OseDiffError, preset_names, read_frame, upscale_image

CROP = "--crop 64x48+96+64"


def run(words, code=0):
    """Run a command and return all that it prints."""
    outcome = CliRunner().invoke(cli, shlex.split(words), catch_exceptions=False)
    assert outcome.exit_code == code, f"{words}: {outcome.output}"
    return outcome.output


def commands():
    Image.fromarray(read_frame("clip.mp4")[64:112, 96:160]).save("frame.png")
    run(f"upscale clip.mp4 {CROP} --end 0.2 --scale 3 --denoise 0.3 --color-fix adain -o x3.mp4")
    run(f"upscale clip.mp4 {CROP} --end 0.2 --scale 1 -o frames/")
    run(f"upscale clip.mp4 {CROP} --end 0.2 --scale 1 -o x1.mp4")
    run(f"upscale clip.mp4 {CROP} --end 0.2 --scale 2 --no-fuse -o single.mp4")
    run(f"preview clip.mp4 {CROP} --seconds 0.2 --scale 2 -o preview.mp4")
    run(f"still clip.mp4 {CROP} --at 0.5 -o still.png")
    for name in preset_names():
        run(f"upscale clip.mp4 {CROP} --end 0.2 --preset-file {name} --scale 2 -o {name}.mp4")
        run(f"image frame.png --preset-file {name} --scale 2 -o {name}.png")


def automatic_choice():
    """Above x3, `auto` takes lite, as in the full installation."""
    for words, model in (
        (f"upscale clip.mp4 {CROP} --end 0.2", "lite"),
        (f"upscale clip.mp4 {CROP} --end 0.2 --size auto", "lite"),
        (f"upscale clip.mp4 {CROP} --end 0.2 --detail-every 1 --strength 0 --keep-tones -o every.mp4", "lite"),
        (f"upscale clip.mp4 {CROP} --end 0.2 --preset-file archive --scale 4 -o faithful.mp4", "lite-faithful"),
        (f"preview clip.mp4 {CROP} --seconds 0.2 -o preview_x4.mp4", "lite"),
        (f"still clip.mp4 {CROP} --at 0.5 --model auto -o auto.png", "lite"),
        ("image frame.png --verbose", "lite"),
        ("probe clip.mp4", "lite"),
    ):
        assert re.search(rf" {model}( on cpu|$)", said := run(words), re.MULTILINE), f"{words}: {said}"
    assert read_frame("clip_x4.mp4").shape == (192, 256, 3)
    assert upscale_image(read_frame("clip.mp4")[:24, :32]).shape == (96, 128, 3)
    assert "passed" in run("models verify --run lite -o checked")
    assert re.search(r"model lite +OK", run("doctor"))


def compact_models():
    """A Compact runs as a file, and as `best` once it is installed."""
    assert "models pull best" in run("upscale x1.mp4 --model best", code=1)
    shapes = {"0.weight": (16, 3, 3, 3), "0.bias": 16, "1.weight": 16, "2.weight": (48, 16, 3, 3), "2.bias": 48}
    draw, file = np.random.default_rng(0), Path("compact.safetensors")
    save_file({f"body.{key}": np.float32(draw.normal(0, 0.02, shape)) for key, shape in shapes.items()}, file)
    with (
        patch("image_core.models.download.hub.Fetcher.reuse_file", return_value=True),
        patch("image_core.models.download.community.unpack_weights", return_value=file),
    ):
        run("models pull best")
    for number, model in enumerate(("best", "realesr-general --denoise 0.2", f"{file} --detail-every auto")):
        run(f"upscale x1.mp4 --model {model} -o compact{number}.mp4")
        assert read_frame(f"compact{number}.mp4").shape == (192, 256, 3)
    run("image frame.png --model best -o best.png")


def refusals():
    """What needs torch is refused alike by `probe`, with the remedies that work here."""
    of_all = "--model deh264", "--model sd21", "--prefilter deh264", "--prompt cat", "--engine torch"
    of_videos = *of_all, "--precision fp16", "--temporal latent", "--flow frame.png"
    cases = *product(["upscale x3.mp4", "probe x3.mp4"], of_videos), *product(["image frame.png"], of_all)
    for command, option in cases:
        message = run(f"{command} {option} -o refused/", code=1)
        assert all(words in message for words in ("needs torch", "pip install", "leave it out")), message
        assert "models pull" not in message, message
    pulls = [f"models pull {name}" for name in ("deh264", "sd21", "adcsr", "pisa-sr", "seedvr2")]
    for words in ("train lite-x2 -o run", "models import --weights frame.png", *pulls):
        assert "needs torch" in run(words, code=1)


def web_ui():
    folders, controls = make_folders((Path.cwd(),), None, Path.cwd() / "uploads"), Controls(end=0.2)
    states = {model["name"]: model["state"] for model in Models().listed()["models"]}
    assert [states[name] for name in ("lite-x2", "lite", "deh264")] == ["installed", "installed", "unavailable"]
    try:
        Models().pull("deh264")
    except OseDiffError as error:  # which the server answers as a message
        assert "needs torch" in str(error)
    else:
        raise AssertionError("a model was downloaded that cannot run")
    assert setup_facts(folders, 1)["presets"]
    with working(folders, carry_out) as (actions, views):
        for source in ("x1.mp4", "frame.png"):
            looked = actions.look(source, controls)
            assert actions.restoration(looked)
            assert views.preview(looked, controls, "tab")["after"]
            assert carry_out(looked.request, lambda _: None).ok


def compare_vulkan():
    if find_gpu() is None:
        sys.stdout.write("SKIPPED: no driver for Vulkan\n")
        return
    for model in ("lite-x2", "lite", "best"):
        frames = []
        for engine in ("kernel", "vulkan"):
            target = f"{model}-{engine}.mkv"
            said = run(f"upscale x1.mp4 --model {model} --denoise 0.3 --engine {engine} --codec ffv1 -o {target}")
            frames.append(read_frame(target).astype(float))
        assert "through Vulkan" in said and "on the CPU" not in said, said
        assert np.sqrt(np.square(frames[0] - frames[1]).mean()) < 1, model


if __name__ == "__main__":
    assert is_small()
    os.environ |= {name: str(Path.cwd() / "home") for name in ("XDG_STATE_HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME")}
    if sys.argv[1] == "--vulkan":
        sys.exit(compare_vulkan())
    Path("clip.mp4").write_bytes(Path(sys.argv[1]).read_bytes())
    commands()
    automatic_choice()
    compact_models()
    refusals()
    web_ui()
