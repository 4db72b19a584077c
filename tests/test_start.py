"""Commands and the embedded model start without what they do not use; importing it took longer than a short clip."""

import json
import re
import subprocess
import sys
import tomllib
from fractions import Fraction
from pathlib import Path
from unittest.mock import Mock

import pytest

from cli.doctor import gpus
from cli.gpu_advice import card_advice
from image_core.device import choice, free_memory
from image_core.errors import ModelNotFoundError
from osediff_video.media.probe import probe
from osediff_video.stages import optional
from tests.support.media_files import read_times, write_video

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parent.parent

UNUSED = {"diffusers", "peft", "transformers", "accelerate", "torch._dynamo", "timm", "lpips"}
REPORT = "import json, sys; print(json.dumps(sorted(sys.modules)))"


def modules_after(code):
    """Names of all modules that a fresh process has imported after this code."""
    run = subprocess.run([sys.executable, "-c", f"{code}\n{REPORT}"], capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stderr
    return set(json.loads(run.stdout.splitlines()[-1]))


def modules_after_commands(*commands):
    """As above, after one command after another. Fails naming the first that brings torch."""
    return modules_after(f"""
import sys
import tomllib
import image_core.device.choice as choice
from cli.main import cli
choice.may_have_gpu = lambda: False
for words in {commands!r}:
    try:
        cli(words, standalone_mode=False)
    except SystemExit:
        pass
    assert "torch" not in sys.modules, words""")


EMBEDDED = """
import json, sys
import numpy
from cli.main import cli
from osediff_video import upscale_image
assert upscale_image(numpy.zeros((24, 32, 3), numpy.uint8), model="lite", device="cpu").shape == (96, 128, 3)
cli(["upscale", "-", "--scale", "2", "-o", "-", "--model", "lite", "--device", "cpu"], standalone_mode=False)
print(json.dumps(sorted(sys.modules)), file=sys.stderr)
"""


def test_the_embedded_model_runs_between_pipes_without_the_libraries_of_large_ones(tmp_path):
    """What comes through a real pipe is the video and nothing else."""
    times = [0, 40, 90, 100]
    source = write_video(tmp_path / "in.mkv", times, time_base=Fraction(1, 1000), codec="ffv1", size=(16, 24))
    with source.open("rb") as file:
        done = subprocess.run([sys.executable, "-c", EMBEDDED], stdin=file, capture_output=True, check=True)
    modules = set(json.loads(done.stderr.splitlines()[-1]))
    assert not modules & (UNUSED | {"torch"})
    (tmp_path / "out.mkv").write_bytes(done.stdout)
    facts = probe(tmp_path / "out.mkv")
    assert (facts.width, facts.height) == (48, 32) and read_times(tmp_path / "out.mkv") == read_times(source)


def test_help_is_shown_without_torch():
    modules = modules_after_commands(["--help"], ["upscale", "--help"], ["models", "--help"])
    assert not modules & (UNUSED | {"torch", "av", "cv2"})


CLIP = str(ROOT / "samples/clip.mp4")
NO_GPU = "import image_core.device.choice as choice\nchoice.may_have_gpu = lambda: False"


def test_commands_that_run_no_model_start_without_torch():
    commands = [["models", "list"], ["models", "verify", "lite"], ["probe", CLIP], ["presets", "list"]]
    assert not modules_after_commands(*commands) & UNUSED


def test_the_compact_model_upscales_videos_without_torch(tmp_path):
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(6)], size=(48, 64))
    usual = ["upscale", str(source), "--size", "128x96", "--device", "cpu", "-o"]
    modules = modules_after(f"""
import os, sys
from cli.main import cli
from osediff_video import upscale
os.chdir({str(tmp_path)!r})
kept = os.dup(1)
os.dup2(os.open("piped", os.O_WRONLY | os.O_CREAT), 1)
for words in (["a.mp4"], ["a.mp4"], ["b.mp4", "--temporal", "off", "--strength", "0.5"], ["-"], ["-", "--realtime"]):
    cli({usual!r} + words, standalone_mode=False)
    assert "torch" not in sys.modules, words
sys.stdout.flush()
os.dup2(kept, 1)
assert upscale("in.mkv", "c.mkv", scale=2, device="cpu").verification.ok""")
    assert "torch" not in modules and (tmp_path / "piped").stat().st_size
    assert read_times(tmp_path / "c.mkv") == read_times(source) and probe(tmp_path / "b.mp4").width == 128


def test_a_default_job_imports_only_the_stages_and_formats_that_it_runs(tmp_path):
    source = write_video(tmp_path / "in.mp4", [512 * n for n in range(3)], size=(24, 32))
    modules = modules_after_commands(["upscale", str(source), "--device", "cpu"])
    assert (tmp_path / "in_x4.mp4").is_file()
    unused = {"osediff_video.images.decode", "osediff_video.images.encode", "osediff_video.sources.folder"}
    assert not modules & {*optional._MODULES.values(), "osediff_video.stages.faces.stage", *unused}


def test_workers_run_the_compact_model_without_torch(tmp_path):
    """The driver and a worker, here in one process."""
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(6)], size=(48, 64))
    modules = modules_after(f"""
from pathlib import Path
from osediff_video import Encoding, UpscaleOptions, VideoOptions
from osediff_video.workflow.cluster import batch, worker
from osediff_video.planning.order import Order
one = worker.Worker(worker.ModelChoice("auto", UpscaleOptions(), "cpu", "auto", cores=1, factor=2), {str(tmp_path)!r})
assert "torch" not in one.load(None)
video = worker.RemoteVideo(Order(Path({str(source)!r}), Path("out.mkv"), 4, Encoding(), VideoOptions(size="128x96")))
*_, record = one.make(video, one.first_pass(video), 0)
assert len(record["order"]) == 6""")
    assert "torch" not in modules


def test_a_card_that_this_torch_has_no_code_for_is_passed_over(monkeypatch):
    def fail(*_, **__):
        raise RuntimeError("CUDA error: no kernel image is available for execution on the device\nmore")

    monkeypatch.setattr(choice, "may_have_gpu", lambda: True)
    monkeypatch.setattr("torch.cuda.is_available", lambda: True)
    monkeypatch.setattr("torch.ones", fail)
    said = []
    assert choice.choose_device_name("auto", said.append) == "cpu"
    assert "of its age" in said[0] and said[0].endswith("using the CPU")
    with pytest.raises(ModelNotFoundError, match="of its age"):
        choice.choose_device_name("cuda")


def test_a_source_that_cannot_be_read_is_refused_before_the_model_is_loaded(tmp_path):
    (tmp_path / "cut.mp4").write_bytes(Path(CLIP).read_bytes()[:20_000])
    words = ["upscale", str(tmp_path / "cut.mp4"), "-o", str(tmp_path / "out.mp4"), "--model", "lite"]
    run = f"from cli.main import cli\ntry:\n    cli({words!r})\nexcept SystemExit as end:\n    assert end.code == 1"
    assert not modules_after(f"{NO_GPU}\n{run}") & {"torch"}


@pytest.mark.parametrize("devices", [(), ("/dev/dxg",)])
def test_wsl_may_have_a_gpu_without_a_linux_driver(monkeypatch, devices):
    with monkeypatch.context() as patch:
        patch.setattr(choice, "graphics_drivers", list)
        patch.setattr(choice.sys, "platform", "linux")
        patch.setattr(choice.Path, "exists", lambda path: path.as_posix() in devices)
        patch.setitem(sys.modules, "rocm_sdk", None)
        assert choice.may_have_gpu() == bool(devices)


def test_doctor_says_how_to_use_an_intel_gpu(monkeypatch):
    monkeypatch.setattr("torch.xpu.is_available", lambda: True)
    monkeypatch.setattr("torch.xpu.get_device_name", lambda: "Arc")
    assert gpus()["xpu"] == "Arc; use it with --device xpu"


@pytest.mark.parametrize(("integrated", "device"), [([True], "cpu"), ([False], "xpu:0"), ([True, False], "xpu:1")])
def test_a_discrete_intel_gpu_is_chosen(integrated, device, monkeypatch):
    monkeypatch.setattr(choice, "record", lambda _: {"Version": "2.14.1+xpu"})
    monkeypatch.setattr("torch.cuda.is_available", lambda: False)
    monkeypatch.setattr("torch.xpu.device_count", lambda: len(integrated))
    monkeypatch.setattr("torch.xpu.get_device_properties", lambda n: Mock(is_integrated_gpu=integrated[n]))
    assert choice.may_have_gpu() and choice.find_best_device() == device


def test_a_gpu_that_cannot_report_its_memory_gets_the_free_ram(monkeypatch):
    monkeypatch.setattr("torch.xpu.mem_get_info", Mock(side_effect=RuntimeError))
    monkeypatch.setattr(free_memory, "free_ram", lambda: 123)
    assert free_memory.free_bytes("xpu") == 123


@pytest.mark.parametrize("driver", ["CUDA", "ROCm"])
def test_doctor_and_the_manual_install_a_torch_that_the_package_accepts(driver):
    root = Path(__file__).parents[1]
    dependencies = tomllib.loads((root / "pyproject.toml").read_text())["project"]["dependencies"]
    (required,) = (one.partition(",")[0] for one in dependencies if one.startswith("torch>"))
    manual = (root / "docs" / "install.md").read_text()
    advice = card_advice([driver], None, "linux")
    ((server, build),) = re.findall(r'"torchvision" --index-url=(\S+)/(\S+)', advice)
    assert f'"{required}"' in advice and f"'{required}'" in manual
    assert f"--index-url {server}/" in manual and f"`{build}`" in manual


def test_doctor_names_uv_where_there_is_no_pip(monkeypatch):
    monkeypatch.setitem(sys.modules, "pip", None)
    advice = card_advice(["CUDA"], None, "win32")
    assert "uv pip install --python" in advice and "\n" not in advice
