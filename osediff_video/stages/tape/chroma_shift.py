"""Move chroma against luma: `--chroma-shift`."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from osediff_video.planes.picture import get_planes
from osediff_video.stage import Stage
from osediff_video.stages.source import replace_source_planes
from osediff_video.types import Frame, Planes


@dataclass(frozen=True)
class ChromaShift(Stage):
    """Move the source's chroma by so many luma pixels."""

    right: float
    down: float
    uses_device = own_thread = restarts = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            yield replace_source_planes(frame, self.move_chroma(get_planes(frame)))

    def move_chroma(self, planes: Planes) -> Planes:
        left, top = planes.siting
        moved = replace(planes, siting=(left + self.right, top + self.down))
        return moved.converted(planes.bit_depth, planes.color, planes.subsampling, planes.siting)
