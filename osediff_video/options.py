"""Combine the options of model, video and encoder into a list and into an order. Imports only the standard library."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Literal, get_args

from image_core.option_spec import OptionSpec, specs_of
from image_core.options import UpscaleOptions
from osediff_video.encoding import Encoding
from osediff_video.video_options import VideoOptions

if TYPE_CHECKING:
    from osediff_video.media.deinterlace import Deinterlacer
    from osediff_video.stage import Stage
    from osediff_video.types import Window

Layout = Literal["side", "split", "wipe"]
LAYOUTS: tuple[str, ...] = get_args(Layout)


@dataclass(frozen=True)
class Detected:
    """Hold what `--deinterlace auto` and `--crop auto` chose for a source. A job keeps it, whatever is found later."""

    deinterlacer: "Deinterlacer | None"
    window: "Window | None"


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


def option_specs() -> tuple[OptionSpec, ...]:
    """Return the options of `UpscaleOptions`, `VideoOptions` and `Encoding`, in the order of their fields."""
    return specs_of(UpscaleOptions) + specs_of(VideoOptions) + specs_of(Encoding)


STAGE_OPTIONS = [spec for spec in specs_of(VideoOptions) + specs_of(UpscaleOptions) if spec.stage]


def list_stage_options(*settings: UpscaleOptions | VideoOptions) -> list[OptionSpec]:
    """Return the options that turn on a stage in these settings."""
    values = {name: value for one in settings for name, value in vars(one).items()}
    return [spec for spec in STAGE_OPTIONS if values.get(spec.name)]
