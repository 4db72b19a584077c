"""An error that reaches a Python caller names arguments and fields, not flags."""

import pickle
from pathlib import Path

import numpy as np
import pytest

from osediff_video import OseDiffError, OutputError, UpscaleOptions, upscale_image
from osediff_video.api.errors import naming_arguments
from osediff_video.sources.folder import DamagedFrameError
from osediff_video.target import TargetExistsError


def reword(error):
    with pytest.raises(type(error)) as caught, naming_arguments():
        raise error
    return caught.value


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("choose another --output, or --overwrite.", "choose another `target`, or `overwrite=True`."),
        ("--pix-fmt x: try another --codec", "`Encoding.pix_fmt` x: try another `Encoding.codec`"),
        ("--start needs a file (--no-fuse)", "`VideoOptions.start_s` needs a file (`VideoOptions(fuse=False)`)"),
        ("osediff-video models pull sd21 --tagger", "osediff-video models pull sd21 --tagger"),
        ("a--scale.mp4, b --scale.mp4: no such file", "a--scale.mp4, b --scale.mp4: no such file"),
    ],
)
def test_flags_become_names(message, expected):
    assert str(reword(OutputError(message))) == expected


@pytest.mark.parametrize("error", [TargetExistsError("a: exists"), DamagedFrameError(Path("a"), "a: is damaged")])
def test_reworded_errors_pass_between_processes(error):
    copied = pickle.loads(pickle.dumps(reword(error)))
    assert str(copied) == str(error)
    assert "=True" in str(copied)


def test_a_refused_option_is_named_as_a_field():
    image = np.zeros((8, 8, 3), np.uint8)
    with pytest.raises(OseDiffError, match=r"`UpscaleOptions\.guidance`"):
        upscale_image(image, model="lite-x2", options=UpscaleOptions(guidance=2))
