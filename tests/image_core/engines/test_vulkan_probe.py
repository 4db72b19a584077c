"""Vulkan drivers are tried in a child process. A stand-in for ncnn crashes, hangs or answers."""

import json
import subprocess
import sys

import pytest

from cli.doctor import check_vulkan
from image_core.engines.vulkan import gpus, probe
from image_core.engines.vulkan.drivers import describe_drivers
from image_core.engines.vulkan.probe import load_probe
from image_core.storage.sealed import write_sealed
from image_core.upscalers.choice import choose_model
from osediff_video import load_upscaler
from tests.support.ray_nodes import wait_until

pytestmark = pytest.mark.integration

WORKING = """
from types import SimpleNamespace
print("[driver] ready")
get_gpu_count = lambda: 1
get_default_gpu_index = lambda: 0
get_gpu_info = lambda _: SimpleNamespace(device_name=lambda: "card", type=lambda: 1)
get_gpu_device = lambda _: None
"""
KILLED = "import os; os.kill(os.getpid(), 9)"


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Return what installs a stand-in, which counts its starts in a file."""

    def write(code):
        (tmp_path / "ncnn.py").write_text(f"open({str(tmp_path / 'starts')!r}, 'a').write('.')\n{code}")
        monkeypatch.syspath_prepend(tmp_path)
        gpus.get_probe.cache_clear()

    monkeypatch.setattr(probe, "probe_file", lambda: tmp_path / "cache" / "vulkan.json")
    monkeypatch.setattr("image_core.device.choice.may_have_gpu", lambda: False)
    yield write
    gpus.get_probe.cache_clear()


@pytest.mark.parametrize(
    ("code", "words"),
    [(KILLED, "crashed"), ("import os; os._exit(0)", "crashed"), ("import time; time.sleep(60)", "did not answer")],
)
def test_after_a_failure_the_cpu_computes_with_one_note(install, code, words, monkeypatch, capsys):
    install(code)
    if "sleep" in code:
        monkeypatch.setattr(probe, "TIMEOUT_S", 0.05)
    messages = []
    assert not load_upscaler(report=messages.append).is_on_gpu
    [note] = [message for message in messages if message.startswith("note:")]
    assert words in note and "doctor" in note
    assert choose_model("lite") == choose_model("lite", "cpu", report=pytest.fail)
    check_vulkan()
    assert words in capsys.readouterr().out


@pytest.mark.parametrize("ending", ["os.kill(os.getpid(), 9)", "time.sleep(60)"])
def test_a_complete_answer_counts_however_the_child_ends(install, ending, tmp_path, monkeypatch):
    answered = tmp_path / "answered"
    install(f"{WORKING}import os, time\ndef destroy_gpu_instance(): os.mkdir({str(answered)!r}); {ending}")
    wait_for_child = probe.wait_for_child

    def wait_after_the_answer(child):
        wait_until(lambda: answered.exists() or child.poll() is not None)
        return wait_for_child(child)

    if "sleep" in ending:
        monkeypatch.setattr(probe, "TIMEOUT_S", 0.05)
        monkeypatch.setattr(probe, "wait_for_child", wait_after_the_answer)
    assert gpus.find_gpu() == (0, "card", "integrated GPU") and gpus.find_driver_failure() is None


def test_a_truncated_answer_is_a_crash(install):
    install(f"""print('[{{"number": 0, "na', flush=True)\n{KILLED}""")
    assert "crashed" in load_probe().failure


def test_an_answer_of_the_first_version_is_forgotten(install):
    install(WORKING)
    probe.probe_file().parent.mkdir()
    write_sealed(probe.probe_file(), {"drivers": describe_drivers(), "devices": [], "failure": "crashed"})
    assert load_probe().devices


def test_networks_are_released_before_the_instance(install, tmp_path):
    install(f"{WORKING}DataReader = object\ndestroy_gpu_instance = lambda: print('instance')")
    script = (
        "from types import SimpleNamespace\n"
        "from image_core.engines.vulkan.fallback import GpuNetwork, open_gpu\n"
        "network = GpuNetwork(None, open_gpu(None), print, False, 0)\n"
        "network.graph = SimpleNamespace(release=lambda: print('network'))"
    )
    done = subprocess.run([sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.split()[-2:] == ["network", "instance"]


def test_the_answer_is_remembered_until_the_driver_changes(install, tmp_path, monkeypatch):
    library = tmp_path / "driver.so"
    library.write_text("1")
    (tmp_path / "icd.json").write_text(json.dumps({"ICD": {"library_path": "./driver.so"}}))
    monkeypatch.setenv("VK_DRIVER_FILES", str(tmp_path / "icd.json"))
    install(KILLED)
    assert load_probe().failure and load_probe().failure
    assert (tmp_path / "starts").read_text() == "."
    library.write_text("updated")
    load_probe()
    assert (tmp_path / "starts").read_text() == ".."


@pytest.mark.slow
def test_doctor_tries_the_drivers_again(install, tmp_path):
    install(KILLED)
    load_probe()
    check_vulkan()
    assert (tmp_path / "starts").read_text() == ".."


@pytest.mark.parametrize("blocker", ["cache", "cache/vulkan.json"])
def test_an_unwritable_or_damaged_cache_is_no_obstacle(install, tmp_path, blocker):
    install(WORKING)
    (tmp_path / blocker).parent.mkdir(exist_ok=True)
    (tmp_path / blocker).write_text("{")
    assert gpus.find_gpu() == (0, "card", "integrated GPU")
