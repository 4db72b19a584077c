"""Hold what was detected in a source. Imports only the standard library."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from osediff_video.media.deinterlace import Deinterlacer
    from osediff_video.types import Window


@dataclass(frozen=True)
class Detected:
    """Hold what `--deinterlace auto` and `--crop auto` chose for a source. A job keeps it, whatever is found later."""

    deinterlacer: "Deinterlacer | None"
    window: "Window | None"
