"""Deinterlace at single or double rate, or apply inverse telecine, following the source where it changes."""

import itertools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Literal

from osediff_video.media.interlace.cadence import MARGIN, repeated_frame
from osediff_video.media.interlace.evidence import REACH
from osediff_video.media.interlace.frames import buffer_arguments, woven
from osediff_video.media.interlace.pulldown import CYCLE
from osediff_video.media.interlace.refinement import Progressive
from osediff_video.media.interlace.slow_film import pair_film_fields
from osediff_video.media.interlace.stretch import Stretch, Timed, TimedProgressive
from osediff_video.media.side_data import captions_of
from osediff_video.types import VideoInfo

CONTEXT_FRAMES = REACH + MARGIN + CYCLE
"""No frame further away has a say in what becomes of one."""


@dataclass
class Moment:
    """Hold what became of one frame. begin, end: when it is shown, and the next one; captions: of the frame."""

    number: int
    begin: int | None
    end: int | None
    captions: bytes
    images: list[Progressive] = field(default_factory=list)


@dataclass(frozen=True)
class Deinterlacer:
    """Say how fields become progressive frames.

    kind: "frames" makes one of each frame, "fields" one of each field; "film" matches fields, and makes one of each in
    sections of video.
    first: the field that comes first where motion does not tell: "tff" the top one, "bff" the bottom one, "auto" what
    the file says.
    repeats: frames that 3:2 pulldown has added are left out.
    adapts: "fields" interpolates only in sections of video, and shows a progressive frame for each of its fields.
    """

    kind: Literal["frames", "fields", "film"]
    first: Literal["tff", "bff", "auto"] = "auto"
    repeats: bool = False
    adapts: bool = False

    @property
    def rate(self) -> Fraction:
        """Return how many images there are for each frame, where what is expected comes."""
        return Fraction(2) if self.kind == "fields" else Fraction(CYCLE - 1, CYCLE) if self.repeats else Fraction(1)

    @property
    def finer(self) -> int:
        """Return how many parts of the source's units of time the times of the images are counted in."""
        return {"frames": 1, "fields": 2, "film": 4}[self.kind]

    def __call__(self, frames: Iterator[Timed], info: VideoInfo) -> Iterator[TimedProgressive]:
        """Yield the progressive frames, each with its time. info: of these."""
        usual = round(self.rate / (info.frame_rate * info.time_base))
        for stretch in stretches(frames, self.first, CONTEXT_FRAMES if self.repeats else REACH):
            moments = (self.moment(stretch, number, usual) for number in stretch)
            for group in self.cycles(stretch, moments, info) if self.repeats else ([one] for one in moments):
                yield from spread_times(group, usual)

    def moment(self, stretch: Stretch, number: int, usual: int) -> Moment:
        """Return the progressive frames of one frame. usual: how long that is shown."""
        frame, begin = stretch.frames[number], stretch.times[number]
        end = stretch.times.get(number + 1)
        end = begin + (frame.duration or usual) if end is None and begin is not None else end
        # a good frame that stands in for a damaged one must not repeat its text
        is_stand_in = frame is stretch.frames.get(number - 1)
        captions = b"" if is_stand_in else captions_of(frame)
        # each gets a duration and captions of its own, so the decoder's frame is copied
        images = [
            Progressive(woven(frame, frame)) if one.frame is frame else one for one in self.images(stretch, number)
        ]
        return Moment(number, begin, end, captions, images)

    def images(self, stretch: Stretch, number: int) -> list[Progressive]:
        evidence = stretch.evidence
        if self.kind == "film":
            return stretch.bobbed(number) if evidence.is_video(number) else [stretch.matched(number)]
        if self.kind == "fields" and self.adapts and (pairs := pair_film_fields(evidence, number)):
            return [stretch.weave_fields(number, place, *pair) for place, pair in enumerate(pairs)]
        if self.kind == "fields" and self.adapts and ((vote := evidence.video_vote(number)) < -1 or not vote):
            return [stretch.matched(number, place) for place in (0, 1)]
        return stretch.bobbed(number)[: int(self.rate)]

    def cycles(self, stretch: Stretch, moments: Iterator[Moment], info: VideoInfo) -> Iterator[list[Moment]]:
        """Yield groups whose frames are shown for equally long: of five the four that film was, others alone.

        The groups follow from the times, so that they are the same wherever reading begins.
        """

        def cycle(moment: Moment) -> int:
            return round(info.since_start(moment.begin or 0) * info.frame_rate / self.rate) // CYCLE

        was_film = False
        for _, members in itertools.groupby(moments, cycle):
            while five := list(itertools.islice(members, CYCLE)):
                bobbed, first, last = sum(len(moment.images) > 1 for moment in five), five[0], five[-1]
                if len(five) == CYCLE:
                    repeat = None if bobbed > 1 else repeated_frame(stretch.evidence, [one.number for one in five])
                    was_film = repeat is not None
                    for moment in five if was_film else ():
                        del moment.images[moment.number != repeat :]
                elif bobbed or first.begin is None or last.end is None:
                    was_film = False
                elif last.number + 1 not in stretch.times:  # the last frames go on at the film's rate
                    last.end = (
                        first.begin + round(len(five) / info.frame_rate / info.time_base) if was_film else last.end
                    )
                else:  # four frames whose pulldown is only flagged
                    was_film = (
                        len(five) == CYCLE - 1
                        and round((last.end - first.begin) * info.time_base * info.frame_rate) == 4
                    )
                yield from [five] if was_film else ([moment] for moment in five)


def stretches(frames: Iterator[Timed], first: str, reach: int, strict: bool = False) -> Iterator[Stretch]:
    """Yield the runs of frames of one size and format."""
    for _, run in itertools.groupby(frames, lambda timed: buffer_arguments(timed[0])):
        yield Stretch(run, first, reach, strict)


def without_combs(frames: Iterator[Timed], found: Callable[[int | None], None]) -> Iterator[TimedProgressive]:
    """Yield the frames of a progressive video, with interlaced sections and regions deinterlaced at single rate.

    found: called with the time of each frame that is changed.
    """
    for stretch in stretches(frames, "auto", REACH, strict=True):
        for number in stretch:
            image = Progressive(frame := stretch.frames[number])
            if not frame.format.has_palette and stretch.evidence.is_in_combed_section(number):
                image = stretch.bobbed(number)[0] if stretch.evidence.is_video(number) else stretch.matched(number)
            if image.frame is not frame:
                image.frame.opaque = b"" if frame is stretch.frames.get(number - 1) else captions_of(frame)
                image.frame.duration = frame.duration
                found(stretch.times[number])
            yield image, stretch.times[number]


def spread_times(stretch: list[Moment], usual: int) -> Iterator[TimedProgressive]:
    """Yield images spread evenly over the time of their frames, the first one with the captions of all."""
    images = [image for moment in stretch for image in moment.images]
    begin, end, longest = stretch[0].begin, stretch[-1].end, 2 * usual * len(stretch)
    length = usual * len(stretch) if begin is None or end is None else end - begin
    if length <= 0 or (len(images) > 1 and length >= longest):  # the second field does not wait in a gap
        length = usual * len(stretch)
    for number, image in enumerate(images):
        image.frame.opaque = b"".join(moment.captions for moment in stretch) if number == 0 else b""
        image.frame.duration = length * (number + 1) // len(images) - length * number // len(images)
        yield image, None if begin is None else begin + length * number // len(images)
