"""Every option of `image` reaches the library, alone, under the right name and in the right unit."""

import json
from pathlib import Path

import numpy as np
import pytest

from image_core.options import UpscaleOptions
from tests.support.recorded_calls import OPTIONS, SHARED, difference, invoke, recorder


@pytest.mark.usefixtures("here")
def test_every_option_of_image_reaches_the_library(monkeypatch):
    def call(*words):
        calls = {}

        class Upscaler:
            identity, progress, generative, options = "lite 0123456789abcdef", None, False, UpscaleOptions()

            def require_latent(self, user):
                calls["require_latent"] = user
                return self

            def for_factor(self, _):
                return self

            def __call__(self, _, shape):
                calls["size"] = shape
                return [np.zeros((*shape, 3), np.uint8)]

        load = recorder(calls, "load", ("model", "options"), result=Upscaler())
        monkeypatch.setattr("osediff_video.api.load_upscaler", load)
        spread = recorder(calls, "spread", ("upscaler", "image", "draws"))
        monkeypatch.setattr("image_core.upscalers.uncertainty.spread", spread)
        write_map = recorder(calls, "map", ("path", "result"))
        monkeypatch.setattr("osediff_video.images.uncertainty_maps.write_map", write_map)
        write = recorder(calls, "write", ("target", "image"))
        monkeypatch.setattr("osediff_video.images.image_file.write_image", write)
        calls["said"] = invoke("image", "in.png", "--scale", "2", *words, code=0)
        return {key: value for key, value in calls.items() if not isinstance(value, np.ndarray)}

    before = call()
    own = {
        "--output",
        "--overwrite",
        "--json",
        "--size",
        "--uncertainty",
        "--draws",
        "--seed",
        "--preset-file",
        "--record",
    }
    own |= {"--as-published", "--on-done", "--format"}  # in test_as_published.py, test_watch.py and test_cli.py
    assert OPTIONS["image"] - set(SHARED) - own == set()
    for option in sorted(OPTIONS["image"] - own):
        row = SHARED[option]
        changed = difference(before, call(*row.words))
        if option == "--scale":
            assert changed.pop("size") == (48, 72) and changed.pop("write.target") == Path("in_x3.png")
            del changed["said"], changed["write.image.record.text"]
        assert changed == row.changes, option
    assert call("--output", "a.tif")["write.target"] == Path("a.tif")
    assert call("--overwrite")["write.overwrite"] is True and before["write.overwrite"] is False
    assert json.loads(call("--json")["said"])["target"] == "in_x2.png"
    assert "2x" in before["write.image.record.text"] and "write.image.record.text" not in call("--no-record")
    assert call("--size", "30x20")["size"] == (20, 30)
    drawn = call("--uncertainty", "map.png", "--draws", "3", "--seed", "9")
    assert drawn["map.path"] == Path("map.png") and drawn["require_latent"] == "--uncertainty"
    assert (drawn["spread.draws.count"], drawn["spread.draws.seed"]) == (3, 9)
