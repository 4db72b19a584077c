"""Hold what was detected in a source. Imports only the standard library."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from osediff_video.media.deinterlace import Deinterlacer
    from osediff_video.types import Window


@dataclass(frozen=True)
class Detected:
    """Hold what `--deinterlace auto` and `--crop auto` chose for a source. A job keeps it, whatever is found later.

    samples_size: as in `probe`. Jobs up to 0.11.0 took the size of the first frame.
    starts_on_screen: as in `VideoSource`. Jobs up to 0.13.0 number their frames from the next one.
    keeps_profile: an image sequence is read as it is stored. Jobs up to 0.13.0 converted it to sRGB.
    """

    deinterlacer: "Deinterlacer | None"
    window: "Window | None"
    samples_size: bool = False
    starts_on_screen: bool = False
    keeps_profile: bool = False
