"""Fixtures that several files need. No network, no real weights: tiny random models in the real layouts.

What takes seconds to import is imported where it is needed: pytest's first process starts the others and runs no test.
"""

import gc
import os
import signal
import sys
from importlib.util import find_spec
from pathlib import Path

os.environ.setdefault("HF_HUB_OFFLINE", "1")
os.environ["HF_HUB_ETAG_TIMEOUT"] = "120"  # `hf_hub_download` fails with a huge inherited one
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")  # some tests import onnxruntime themselves
# the test processes fill the cores already, and these libraries' threads spin while they wait for one
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
os.environ.setdefault("OPENCV_FOR_THREADS_NUM", "1")
if os.environ.pop("PYTHONDONTWRITEBYTECODE", None):  # else each process compiles the package and the tests anew
    sys.dont_write_bytecode = False
import pytest

SHARED = Path(__file__).parent.parent.parent / "shared"

os.environ.setdefault("WAKEPY_FAKE_SUCCESS", "1")  # a long test asks nothing of the desktop

# a background job of a shell ignores Ctrl-C, and so would the servers that tests stop with it
signal.signal(signal.SIGINT, signal.default_int_handler)

pytest_plugins = ["tests.support.suites"]


def pytest_collection_finish(session):
    gc.freeze()  # else every full collection walks through the libraries and all tests, for a second
    session.config.add_cleanup(gc.unfreeze)  # or nanobind reports leaks
    gc.freeze = gc.unfreeze = lambda: None  # each command would undo it


def pytest_terminal_summary(terminalreporter):
    if not SHARED.is_dir():
        skipped = sum("../shared" in str(report.longrepr) for report in terminalreporter.stats.get("skipped", ()))
        terminalreporter.write_line(
            f"No ../shared: {skipped} tests on real files were skipped, and tests/oracle (parity with the authors' "
            "code) was not collected. See CONTRIBUTING.md."
        )


@pytest.fixture(autouse=True, scope="session")
def _one_thread():
    # tiny models: a second thread costs more than it brings, and results do not depend on the machine
    if find_spec("torch"):  # .ci/emulated runs without it
        import torch

        torch.set_num_threads(1)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("OMP_NUM_THREADS", "1")  # of the processes that tests start
        yield


@pytest.fixture(autouse=True, scope="session")
def _own_priority():
    # --background cannot be undone, and would starve every later test of this process
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("os.setpriority", lambda *_: None, raising=False)
        patch.setattr("psutil.Process.ionice", lambda *_: None, raising=False)
        yield


@pytest.fixture(autouse=True, scope="session")
def _no_waiting_for_the_disk(tmp_path_factory):
    # a job syncs dozens of times, for milliseconds each; other file systems, systems and processes still do
    device = tmp_path_factory.getbasetemp().stat().st_dev
    real_sync = os.fsync

    def sync(file):
        if os.fstat(file if isinstance(file, int) else file.fileno()).st_dev != device:
            real_sync(file)

    with pytest.MonkeyPatch.context() as patch:
        if sys.platform == "linux":
            patch.setattr(os, "fsync", sync)
        yield


@pytest.fixture(autouse=True, scope="session")
def _own_cache(tmp_path_factory):
    # what users have cached, or finished, is neither read nor written
    cache, state = tmp_path_factory.mktemp("cache"), tmp_path_factory.mktemp("state")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("platformdirs.user_cache_path", lambda *_, **__: cache)
        patch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(cache / "hub"))
        patch.setattr("platformdirs.user_state_path", lambda *_, **__: state)
        patch.setenv("XDG_STATE_HOME", str(state))  # of the processes that tests start
        yield


@pytest.fixture(autouse=True, scope="session")
def _own_models(request, tmp_path_factory):
    # an installed best or sd21 would change the default model
    with pytest.MonkeyPatch.context() as patch:
        if not any(item.get_closest_marker("weights") for item in request.session.items):
            patch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data")))
        yield


@pytest.fixture(scope="session")
def shared():
    if not SHARED.is_dir():
        pytest.skip("no ../shared beside this checkout; see CONTRIBUTING.md")
    return SHARED


@pytest.fixture(scope="session")
def tiny_base(tmp_path_factory):
    """A folder in the layout of Stable Diffusion 2.1-base, with random weights."""
    from tests.support.tiny_models import write_base

    return write_base(tmp_path_factory.mktemp("base") / "sd")


@pytest.fixture(scope="session")
def tiny_weights(tiny_base, tmp_path_factory):
    """A checkpoint in the layout of the published osediff.pkl that fits `tiny_base`."""
    from tests.support.tiny_models import write_weights

    return write_weights(tiny_base, tmp_path_factory.mktemp("weights") / "osediff.pkl")


@pytest.fixture(scope="session")
def tiny_bundle(tiny_base, tiny_weights, tmp_path_factory):
    from image_core.models.importers.osediff import import_official

    return import_official(tiny_base, tiny_weights, tmp_path_factory.mktemp("bundles") / "tiny", merge=False)


@pytest.fixture(scope="session")
def tiny_ram(tmp_path_factory):
    """A folder with a tiny random ram_swin_large_14m.pth, its two lists and DAPE.pth, as a user would keep them."""
    from tests.support.tiny_ram import write_ram

    return write_ram(tmp_path_factory.mktemp("ram"))


@pytest.fixture(scope="session")
def tagging_bundle(tiny_base, tiny_weights, tiny_ram, tmp_path_factory):
    """As `tiny_bundle`, merged, in half precision and with a tagger."""
    from image_core.models.importers.osediff import Ingredients, make_bundle

    parts = Ingredients(tiny_base, tiny_weights, tagger=tiny_ram / "ram_swin_large_14m.pth", dape=tiny_ram / "DAPE.pth")
    return make_bundle(parts, tmp_path_factory.mktemp("bundles") / "tagging", merge=True, half=True)


@pytest.fixture
def hub(tmp_path, monkeypatch):
    """A Hugging Face Hub on this machine, with nothing on it yet."""
    from tests.support.hub_server import serving

    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", False)
    (tmp_path / "served").mkdir()
    with serving(tmp_path / "served") as server:
        yield server


@pytest.fixture(scope="module")
def generator():
    """A tiny random model of the embedded kind."""
    from tests.support.tiny_lite import random_generator

    return random_generator()
