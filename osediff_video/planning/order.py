"""Describe what is to be made of one video or image. Imports no heavy library."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from osediff_video.files.privacy import is_private
from osediff_video.files.suffixes import split_pattern
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.sources.detected import Detected

if TYPE_CHECKING:
    from osediff_video.stage import Stage


class Split(NamedTuple):
    """Select what is done here of a job that several processes share.

    segments: to encode. None surveys the source instead, which comes first.
    mixed: the backend may differ from the survey's, and the bits with it.
    """

    segments: range | None = None
    mixed: bool = False


@dataclass(frozen=True)
class Order:
    """Hold what is to be made of one video: it travels whole from the command to the plan, and on to other machines.

    source: a video, an image sequence, or a pipe.
    target: where the result goes; it may name the frames in its folder, as out/%06d.tif does.
    scale: output size / input size, where `options` name no size.
    overwrite: an existing target may be replaced.
    restart: unfinished work is discarded, and says nothing of how to go on.
    stages: the user's own, which follow the model.
    detected: what its unfinished job began with; None is to detect it.
    split: None is the whole job.
    keeps_private: the user has named no place, so the result of a private source is private.
    copies_companions: the subtitles and other files beside the source follow it.
    has_default_model: the user has named none for an image, so a result of any default counts.
    """

    source: Path
    target: Path
    scale: float
    encoding: Encoding = field(default_factory=Encoding)
    options: VideoOptions = field(default_factory=VideoOptions)
    overwrite: bool = False
    restart: bool = False
    stages: "tuple[Stage, ...]" = ()
    detected: Detected | None = None
    split: Split | None = None
    keeps_private: bool = False
    copies_companions: bool = True
    has_default_model: bool = False

    @property
    def has_private_result(self) -> bool:
        """Return whether the result is closed to those who cannot read the source."""
        return self.keeps_private and is_private(self.source, split_pattern(self.target)[0])
