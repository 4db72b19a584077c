"""Read frames that a program already holds, as a source, and return their results in kind."""

import math
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction
from typing import Any

from av import VideoFrame

from image_core.arrays.placement import stack
from image_core.errors import MediaError
from osediff_video.files.suffixes import PIPE
from osediff_video.images.hdr_stills import SRGB_TAGS
from osediff_video.images.held import give_image, is_batch, take_image
from osediff_video.images.image_file import ImageFile
from osediff_video.media.writing.samples import rgb_of
from osediff_video.options.video import VideoOptions
from osediff_video.sources.av_frames import AvFormat, Time
from osediff_video.sources.fitting import choose_fit
from osediff_video.stage import Format
from osediff_video.types import Bookmark, Faults, Frame, VideoInfo

USUAL_RATE = Fraction(25)


class HeldImages:
    """Convert arrays, tensors or PIL images, which follow each other by one tick. Raises MediaError."""

    def __init__(self, first: Any, fps: Fraction | None) -> None:
        self.like = first
        self.first = take_image(first, "frame 0")
        height, width = self.first.image.shape[:2]
        rate = fps or USUAL_RATE
        self.info = VideoInfo(
            path=PIPE,
            width=width,
            height=height,
            time_base=1 / rate,
            frame_rate=rate,
            frame_count_estimate=None,
            duration_s=None,
            bit_depth=8 * self.first.image.itemsize,
            color=SRGB_TAGS,
            container="arrays",
            alpha=self.first.alpha is not None,
        )

    def take(self, held: Any, number: int) -> Frame:
        taken = take_image(held, f"frame {number}") if number else self.first
        check_layout(number, describe_image(taken), describe_image(self.first))
        return Frame(taken.image, number, 1, taken.alpha)

    def give(self, frame: Frame, number: int, output: Format) -> Any:  # noqa: ARG002 - as `HeldAvFrames`
        return give_image(replace(self.first, image=rgb_of(frame), alpha=frame.alpha), self.like)


class HeldAvFrames:
    """Convert frames of PyAV. The chain gets their own times, counted from the first. Raises MediaError."""

    def __init__(self, first: VideoFrame, fps: Fraction | None, options: VideoOptions | None) -> None:
        time = Time.from_frame(first)
        duration_s = time.duration * time.time_base
        rate = fps or (1 / duration_s if duration_s > 0 else USUAL_RATE)
        self.format = AvFormat(first, rate, options)
        self.layout = describe_av_frame(first)
        self.start_s = (time.pts or 0) * time.time_base
        self.end = 0
        self.times = deque[tuple[int, Time]]()
        self.info = VideoInfo(
            path=PIPE,
            width=first.width,
            height=first.height,
            time_base=time.time_base if time.pts is not None and time.time_base else 1 / rate,
            frame_rate=rate,
            frame_count_estimate=None,
            duration_s=None,
            bit_depth=self.format.bit_depth,
            color=self.format.color,
            container="arrays",
            alpha=self.format.has_alpha,
        )

    def take(self, held: Any, number: int) -> Frame:
        check_layout(number, describe_av_frame(held), self.layout)
        time = Time.from_frame(held)
        self.times.append((number, time))
        time_base = self.info.time_base
        duration = max(1, round(1 / (self.info.frame_rate * time_base)))
        pts = self.end
        if time.pts is not None and time.time_base:
            pts = round((time.pts * time.time_base - self.start_s) / time_base)
        self.end = pts + duration
        return replace(self.format.take(held), pts=pts, duration=duration)

    def give(self, frame: Frame, number: int, output: Format) -> VideoFrame:
        while self.times[0][0] < number:
            self.times.popleft()
        time = self.times[0][1]
        if output.is_retimed or output.frame_rate != self.info.frame_rate:
            time = Time(frame.pts + round(self.start_s / output.time_base), frame.duration, output.time_base)
        return self.format.give(frame, time)


class ArraySource:
    """Read frames or batches of them, all of one type.

    They come once, as from a pipe, so that an endless generator can be upscaled in bounded memory. They come in parts,
    each of one size: `frames` and `info` describe the present part.
    error: what has ended the frames, to be raised after the results of those before it.
    following: the number and the first frame of the next part, once it has ended this one.
    """

    last_sign = math.inf
    jumps = ()

    def __init__(self, frames: Iterable[Any], fps: Fraction | None = None, options: VideoOptions | None = None) -> None:
        """Take the first frame to learn size and depth. Raises MediaError when there is none, or it is no image."""
        self.faults = Faults()
        self.error: Exception | None = None
        self.batch_ends = deque[int]()
        self.held = self.split_batches(frames)
        self.like = next(self.held, None)
        if self.like is None:
            raise MediaError("there is no frame to upscale; expected at least one")
        self.is_batched = bool(self.batch_ends)
        is_av = isinstance(self.like, VideoFrame)
        self.kind = HeldAvFrames(self.like, fps, options) if is_av else HeldImages(self.like, fps)
        first = self.kind.take(self.like, 0)
        self.first_size = first.size
        self.following: tuple[int, Frame] | None = 0, first
        self.begin_part(max_growth=1)

    def begin_part(self, max_growth: float) -> None:
        """Go on with the frames that follow a change of size. max_growth: as in `choose_fit`."""
        assert self.following is not None
        self.start, self.first = self.following
        self.following = None
        self.fit = choose_fit(self.first.size, self.first_size, max_growth)
        height, width = self.fit.canvas
        self.info = replace(self.kind.info, height=height, width=width)
        while self.batch_ends and self.batch_ends[0] <= self.start:
            self.batch_ends.popleft()

    def split_batches(self, items: Iterable[Any]) -> Iterator[Any]:
        count = 0
        for item in items:
            frames = item if is_batch(item) else [item]
            count += len(frames)
            if is_batch(item) and len(frames):
                self.batch_ends.append(count)
            yield from frames

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:  # noqa: ARG002 - no need here
        """Yield every frame after the first `skip`, until the source raises or a frame has another size or type."""
        if skip == 0:
            yield self.fit.apply(self.first)
        try:
            for number, held in enumerate(self.held, self.start + 1):
                frame = self.kind.take(held, number)
                if frame.size != self.first.size:
                    self.following = number, frame
                    return
                if number >= self.start + skip:
                    yield self.fit.apply(frame)
        except Exception as error:
            self.error = error

    def give_results(self, frames: Iterable[Frame], output: Format) -> Iterator[Any]:
        """Yield results as the kind of object that the first frame was, in batches if that was. Raises `error`."""
        batch: list[Any] = []
        for frame in frames:
            number = self.start + frame.index
            result = self.kind.give(frame, number, output)
            if not self.is_batched:
                yield result
                continue
            if batch and self.batch_ends and number >= self.batch_ends[0]:
                self.batch_ends.popleft()
                yield stack(batch)
                batch = []
            batch.append(result)
            # at another rate, a frame may have further results
            if self.batch_ends and number + 1 >= self.batch_ends[0] and output.frame_rate == self.info.frame_rate:
                self.batch_ends.popleft()
                yield stack(batch)
                batch = []
        if batch:
            yield stack(batch)
        if self.error:
            raise self.error


def check_layout(number: int, own: str, first: str) -> None:
    if own != first:
        raise MediaError(f"frame {number}: is {own}, but the first is {first}; expected one type")


def describe_image(taken: ImageFile) -> str:
    color = "grey" if taken.is_grey else "RGB"
    return f"{taken.image.dtype} {color}{'' if taken.alpha is None else ' with alpha'}"


def describe_av_frame(held: object) -> str:
    return held.format.name if isinstance(held, VideoFrame) else f"a {type(held).__name__}"
