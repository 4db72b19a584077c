"""A process packs a model's weights once, within a bound on memory, and never uses those of a file that has changed."""

import gc
import os
import shutil
import weakref
from collections import OrderedDict
from unittest.mock import Mock

import numpy as np
import pytest

from image_core.bundle import EMBEDDED
from image_core.engines.kernel import read_lite_weights
from image_core.errors import CheckpointError
from image_core.kernel.binding import Binding
from image_core.models.catalogue import find_model
from image_core.storage import reuse
from osediff_video import UpscaleOptions, load_upscaler
from tests.support import community_models, tiny_compact
from tests.support.media_files import sample_image

IMAGE = sample_image(0, 16, 16)


@pytest.fixture(autouse=True)
def _nothing_kept(monkeypatch):
    monkeypatch.setattr(reuse, "_KEPT", OrderedDict())


def run(model, options=None, **backend):
    return load_upscaler(model, options, device="cpu", **backend)([IMAGE])[0]


def write_community(folder):
    return community_models.write_model(folder / "compact.pth", community_models.compact())


@pytest.mark.parametrize("name", ["lite", "lite-x2", "community"])
def test_a_second_load_packs_and_hashes_nothing_and_gives_the_same_pixels(name, tmp_path, monkeypatch):
    model = write_community(tmp_path) if name == "community" else name
    options = UpscaleOptions(denoise=0.5) if name == "lite-x2" else None
    first = run(model, options)
    monkeypatch.setattr(Binding, "pack_weights", lambda *_, **__: pytest.fail("packed again"))
    monkeypatch.setattr("hashlib.file_digest", lambda *_: pytest.fail("hashed again"))
    assert np.array_equal(run(model, options), first)


def test_each_precision_has_its_own_packed_weights():
    alone = run("lite-x2-fast", precision="fp32")
    reuse._KEPT.clear()
    run("lite-x2-fast")  # in 16-bit integers on most CPUs
    assert np.array_equal(run("lite-x2-fast", precision="fp32"), alone)


def test_a_model_that_is_replaced_gives_its_own_result(tmp_path):
    folder = tiny_compact.write_model(tmp_path, std=0)
    first = run(folder)
    shutil.rmtree(folder)
    assert not np.array_equal(run(tiny_compact.write_model(tmp_path, std=0.05)), first)


def test_a_file_that_is_damaged_after_a_load_is_refused(tmp_path):
    folder = shutil.copytree(EMBEDDED / "lite-x2-fast", tmp_path / "mine")
    run(folder)
    weights = folder / "network.safetensors"
    before = weights.stat()
    weights.write_bytes(weights.read_bytes()[:-2] + b"\1\1")
    os.utime(weights, ns=(before.st_atime_ns, before.st_mtime_ns + 1000))
    with pytest.raises(CheckpointError, match=r"network\.safetensors"):
        run(folder)


def test_a_read_that_fails_once_is_tried_again(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("image_core.storage.arrays.load", Mock(side_effect=MemoryError))
        assert read_lite_weights(find_model("lite")) is None
    assert read_lite_weights(find_model("lite"))


def test_kept_weights_do_not_keep_a_model_alive():
    model = load_upscaler("lite", device="cpu")
    workers = weakref.ref(model.model.workers)
    del model
    gc.collect()
    assert workers() is None


def test_the_least_recently_used_goes_at_the_bound(monkeypatch):
    monkeypatch.setattr(reuse, "MOST_BYTES", 2_500_000)
    made = []

    def get(key, size=1_000_000):
        return reuse.reuse(key, lambda: made.append(key) or {"layers": [np.zeros(size, np.uint8)]})

    for key in "abacab":
        get(key)
    assert made == list("abcb")
    get("too large", 3_000_000)
    assert list(reuse._KEPT) == ["a", "b"]
    assert not get("a")["layers"][0].flags.writeable
