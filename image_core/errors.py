"""Define every error this project raises for a bad file, model or device. The command line catches the root, once.

OseDiffError
├── CheckpointError      a weight file or bundle that is damaged, foreign or of the wrong kind
├── ModelNotFoundError   a model name or folder that is not on this machine
├── DownloadError        a file that no source gives, or no room for it
├── ImageError           an image that cannot be read or written
├── MediaError           a video that cannot be read or written
│   └── ReadError        a disk or share that keeps failing; also an ImageError
├── OutputError          a target that exists, cannot be written, or equals its source
│   └── OtherJobError    unfinished work with other settings, or a damaged record of it
├── PresetError          a preset with an unknown key or a wrong value
├── RecipeError          a recipe of training with an unknown key or a wrong value, or what it names
├── StageError           a stage of the chain that fails, or yields the wrong frames
├── OutOfMemoryError     not even the smallest tile of one frame fits
└── NotFiniteError       a model whose result is no number
"""

from collections.abc import Iterator
from contextlib import contextmanager


class OseDiffError(Exception):
    """Report any error about a bad file, model, device or target. Catch it to handle them all.

    The message is one line: what came, where, what was expected and what to do.
    """


class CheckpointError(OseDiffError):
    """Report weights or a bundle that are damaged, incomplete, or of another kind than the model needs."""


class ModelNotFoundError(OseDiffError):
    """Report a model, device or optional library that is not available on this machine."""


class DownloadError(OseDiffError):
    """Report a file that no source delivers, or that does not fit on the disk."""


class ImageError(OseDiffError):
    """Report an image that cannot be read or written."""


class MediaError(OseDiffError):
    """Report a video, an image sequence or a scene list that cannot be read or written."""


class ReadError(MediaError, ImageError):
    """Report that a disk or share keeps failing to read a file. Unlike damage in the file, it is never skipped."""


class OutputError(OseDiffError):
    """Report a target that exists already, cannot be written, or is the source itself."""


class OtherJobError(OutputError):
    """Report unfinished work at the target that cannot be resumed as asked. `discard_unfinished` removes it."""


class PresetError(OseDiffError):
    """Report a preset that does not exist, or that has an unknown key or a wrong value."""


class RecipeError(OseDiffError):
    """Report a recipe that cannot be followed: a key, a value, or what it names."""


class StageError(OseDiffError):
    """Report a stage that cannot work in its chain, raises, or yields the wrong size or number of frames."""


class OutOfMemoryError(OseDiffError):
    """Report that not even the smallest tile of one image fits in memory."""


class NotFiniteError(OseDiffError):
    """Report that the model's result is not a number.

    index: position of the image in its batch.
    where: what its user calls it, such as a frame and its time.
    in_half: it was computed in 16-bit floats only.
    """

    def __init__(self, index: int, where: str = "", in_half: bool = False) -> None:
        cause = (
            "in 16-bit floats, which some GPUs compute wrongly; add --precision fp32 --restart"
            if in_half
            else "in float32 too; the weights are damaged or do not belong together: osediff-video models verify, or "
            "choose another --model"
        )
        problem = "the model's result is not a finite number (NaN or infinity)"
        super().__init__(f"{where or f'image {index + 1}'}: {problem}, {cause}")
        self.index = index


@contextmanager
def numbering_from(first: int) -> Iterator[None]:
    """Let a NotFiniteError count the images of a part of a batch from the number of its first one."""
    try:
        yield
    except NotFiniteError as error:
        raise NotFiniteError(first + error.index) from error
