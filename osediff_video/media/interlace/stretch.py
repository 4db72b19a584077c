"""Walk through frames of one size and format with their neighbours at hand, and make progressive frames of them."""

from collections.abc import Iterator
from functools import partial

from av.video.frame import VideoFrame

from osediff_video.media.interlace.confirmation import StrictEvidence
from osediff_video.media.interlace.evidence import Evidence
from osediff_video.media.interlace.frames import Interpolator, patch, woven
from osediff_video.media.interlace.refinement import Progressive, refine_field
from osediff_video.media.luma import LumaReader

Timed = tuple[VideoFrame, int | None]
"""A decoded frame and its presentation time."""

TimedProgressive = tuple[Progressive, int | None]

MOST_PATCHED = 0.6
"""A frame with more combs is interpolated as a whole."""


class Stretch:
    """Iterate over the numbers of frames; each is yielded once those `reach` after it are read.

    first: the field that comes first where motion does not tell. frames, times: by number, from a cycle back on.
    strict: combs count only where motion has caused them.
    """

    BEHIND = 6

    def __init__(self, source: Iterator[Timed], first: str, reach: int, strict: bool = False) -> None:
        self.source, self.reach = source, reach
        self.frames: dict[int, VideoFrame] = {}
        self.times: dict[int, int | None] = {}
        self.evidence, self.interpolate = (
            StrictEvidence(first) if strict else Evidence(first),
            Interpolator(self.frames),
        )

    def __iter__(self) -> Iterator[int]:
        luma, count = LumaReader(fine=True), 0
        for count, (frame, pts) in enumerate(self.source, 1):
            self.frames[count - 1], self.times[count - 1] = frame, pts
            self.evidence.add(count - 1, luma(frame))
            if isinstance(self.evidence, StrictEvidence):
                self.evidence.frames[count - 1] = frame
            if (number := count - 1 - self.reach) >= 0:
                yield number
                self.evidence.forget(number - self.reach - self.BEHIND)
                self.frames.pop(number - self.BEHIND, None)
                self.times.pop(number - self.BEHIND, None)
        yield from range(max(0, count - self.reach), count)

    def bobbed(self, number: int) -> list[Progressive]:
        """Return a frame for each field, with the missing rows interpolated."""
        first = self.evidence.first(number)
        near = {other: self.frames[other] for other in range(number - 2, number + 3) if other in self.frames}
        can_refine = len(near) > 1 and not near[number].format.has_palette
        return [
            Progressive(rough, partial(refine_field, near, field, first, rough) if can_refine else None)
            for field, rough in enumerate(self.interpolate(number, first), 2 * number)
        ]

    def matched(self, number: int, place: int = 0) -> Progressive:
        """Return the first (0) or second (1) field with the one of its moment; what stays combed is interpolated.

        A progressive frame is returned itself for its first field.
        """
        evidence = self.evidence
        partner = evidence.partner(number, place)
        top, bottom = (number, partner) if place == (evidence.first(number) == "bff") else (partner, number)
        return self.weave_fields(number, place, top, bottom)

    def weave_fields(self, number: int, place: int, top: int, bottom: int) -> Progressive:
        """Do as `matched` with the top field of one frame and the bottom field of another."""
        frames = self.frames
        if not {top, bottom} <= frames.keys():  # the video begins or ends within a picture
            return self.bobbed(number)[place]
        region = self.evidence.combed_region(number, top, bottom)
        if region.mean() > MOST_PATCHED or frames[number].format.has_palette:
            return self.bobbed(number)[place]
        if top == bottom and not place and not region.any():
            return Progressive(frames[number])
        pair = frames[top], frames[bottom]
        if not region.any():
            return Progressive(woven(*pair))

        def weave_around(interpolated: VideoFrame) -> VideoFrame:
            patch(frame := woven(*pair), interpolated, region)
            return frame

        rough, refine = self.bobbed(number)[place]
        return Progressive(weave_around(rough), (lambda networks: weave_around(refine(networks))) if refine else None)
