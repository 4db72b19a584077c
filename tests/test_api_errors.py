"""An error that reaches a Python caller says which arguments and fields its flags are."""

import pickle
from pathlib import Path

import numpy as np
import pytest

from osediff_video import OseDiffError, OutputError, UpscaleOptions, upscale_image
from osediff_video.api.errors import naming_arguments
from osediff_video.files.target import TargetExistsError
from osediff_video.sources.frame_list import DamagedFrameError


@pytest.mark.parametrize(
    ("message", "names"),
    [
        ("choose another --output, or --overwrite.", "--output is target; --overwrite is overwrite=True"),
        ("--codec x: try another --codec", "--codec is Encoding.codec"),
        ("--start needs a file (--no-fuse)", "--start is VideoOptions.start_s; --no-fuse is VideoOptions(fuse=False)"),
        ("osediff-video models pull sd21 --tagger", None),
        ("a--scale.mp4, b --scale.mp4: no such file", None),
    ],
)
def test_a_note_names_the_flags_and_the_message_stays(message, names):
    with pytest.raises(OutputError) as caught, naming_arguments():
        raise OutputError(message)
    assert str(caught.value) == message
    assert getattr(caught.value, "__notes__", []) == ([f"In Python, {names}"] if names else [])


def test_a_refused_option_is_named_as_a_field():
    image = np.zeros((8, 8, 3), np.uint8)
    with pytest.raises(OseDiffError, match=r"--guidance is UpscaleOptions\.guidance"):
        upscale_image(image, model="lite-x2", options=UpscaleOptions(guidance=2))


@pytest.mark.parametrize("error", [TargetExistsError("a: exists"), DamagedFrameError(Path("a"), "a: is damaged")])
def test_errors_pass_between_processes_with_their_note(error):
    with pytest.raises(type(error)), naming_arguments():
        raise error
    copied = pickle.loads(pickle.dumps(error))
    assert str(copied) == str(error)
    assert "=True" in copied.__notes__[0]
