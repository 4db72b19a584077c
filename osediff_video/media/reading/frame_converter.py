"""Convert decoded frames to ours, each by its own tags, also where these change in mid-video."""

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple, cast

import numpy as np
from av.video.frame import VideoFrame

from image_core.errors import MediaError
from osediff_video.media.color import ColorConverter
from osediff_video.media.interlace.refinement import Interpolated, Progressive
from osediff_video.media.probe import color_tags, is_transparent
from osediff_video.media.reading.aspects import Aspects
from osediff_video.media.reading.bars import shows_picture
from osediff_video.media.side_data import CAPTIONS, captions_of, frame_side_data
from osediff_video.media.yuv import Repacker
from osediff_video.types import ColorTags, Faults, Frame, ImageArray, Plane, Planes, VideoInfo
from osediff_video.types.color import RGB, SMPTE170M


class Properties(NamedTuple):
    """Hold what a frame says of itself."""

    size: str
    pixel_format: str
    color: tuple[int, bool]
    """Matrix and full range."""

    aspect: Fraction | None
    """Width of a pixel divided by its height, in the bitstream."""


WORDS = {
    "size": "size",
    "pixel_format": "pixel format",
    "color": "matrix or range of colours",
    "aspect": "pixel aspect",
}


class FrameConverter:
    """Convert the frames of one video to one size and depth: YUV planes where they fit as decoded, else RGB.

    A frame of another size keeps its aspect within the size of `info`, on black. faults: filled with a sentence for
    the first frame at which a property changes. strict: such a change is an error. aspects: of the pixels, as far
    as the stream was decoded.
    """

    def __init__(self, info: VideoInfo, faults: Faults, strict: bool, aspects: Aspects) -> None:
        self.info, self.faults, self.strict, self.aspects = info, faults, strict, aspects
        self.converters: dict[tuple[int, bool], ColorConverter] = {}
        self.repacker = Repacker()
        self.first: Properties | None = None
        self.last: VideoFrame | None = None
        self.changed: set[str] = set()

    def __call__(self, image: Progressive, pts: int, duration: int) -> Frame:
        """Return the frame as ours. Raises MediaError for a change where nothing may be lost."""
        frame, refine = self.convert(image.frame, pts, duration), image.refine
        if refine is None:
            return frame
        other = FrameConverter(self.info, Faults(), False, self.aspects)  # this one goes on in the decoder's thread
        other.first = self.first
        return frame.with_side(Interpolated(lambda networks: other.convert(refine(networks), pts, duration)))

    def convert(self, frame: VideoFrame, pts: int, duration: int) -> Frame:
        info = self.info
        tags = color_tags(frame, float(info.frame_rate))
        if tags.guessed:  # YUV that a filter made of RGB has FFmpeg's default matrix
            tags = replace(tags, matrix=SMPTE170M if info.color.matrix == RGB else info.color.matrix)
        if info.has_given_matrix and tags.matrix != RGB:
            tags = replace(tags, matrix=info.color.matrix)
        if info.has_given_range:
            tags = replace(tags, full_range=info.color.full_range)
        size, aspect = f"{frame.width} x {frame.height}", self.aspects.at(pts)
        self.watch(Properties(size, frame.format.name, (tags.matrix, tags.full_range), aspect), pts)
        if not info.alpha and "transparency" not in self.changed and is_transparent(frame):
            self.changed.add("transparency")
            self.note("transparency begins and is lost", pts)
        pixels: Planes | ImageArray | None = self.to_planes(frame, tags, pts)
        alpha = None
        if pixels is None or info.alpha:
            image, alpha = self.to_rgb(frame, tags, pts)
            pixels = pixels or info.orientation(info.crop(image))
            alpha = None if alpha is None else info.orientation(info.crop(alpha))
        # a good frame that stands in for a damaged one must not repeat its text
        captions = b"" if frame is self.last else captions_of(frame)
        self.last = frame
        self.watch_extras(frame, pts)
        return Frame(pixels=pixels, pts=pts, duration=duration, alpha=alpha, captions=captions)

    def watch(self, now: Properties, pts: int) -> None:
        """Note a property that is not as in the first frame, once for each."""
        self.first = self.first or now
        for name, before, after in zip(now._fields, self.first, now, strict=True):
            if before == after or name in self.changed:
                continue
            self.changed.add(name)
            words = WORDS[name]
            values = "" if name == "color" else f" from {before} to {after}"
            self.note(f"the {words} changes{values}", pts)

    def watch_extras(self, frame: VideoFrame, pts: int) -> None:
        """Note what begins after the frames that the plan was made of; captions are carried or were looked for."""
        for name in sorted(frame_side_data(frame) - {CAPTIONS, *self.info.extras} - self.changed):
            self.changed.add(name)
            self.note(f"{name} begins, which is left out", pts)

    def watch_bars(self, planes: Planes, pts: int) -> None:
        """Note the first frame that shows something in bars which were black in all samples."""
        if shows_picture(planes.y, self.info.crop, planes.bit_depth):
            self.changed.add("bars")
            self.note("--crop auto cuts off something that appears in the black bars", pts)

    def note(self, what: str, pts: int) -> None:
        """Add a sentence to the faults. Raises MediaError where nothing may be lost."""
        sentence = f"{what} at {float(pts * self.info.time_base):.2f} s"
        if self.strict:
            raise MediaError(f"{self.info.path}: {sentence}; with --strict nothing may be lost")
        self.faults.changes.append(sentence)

    def fitted_size(self, frame: VideoFrame, pts: int) -> tuple[int, int]:
        """Return width and height at which a frame fits into the first one with its own aspect ratio."""
        width, height = self.info.coded_size
        first = self.info.usual_aspect or (self.first.aspect if self.first else None)
        now = self.aspects.at(pts)
        wide = Fraction(frame.width) * (now / first if now and first else 1)  # in pixels of the first frame's aspect
        factor = min(width / wide, Fraction(height, frame.height))
        return round(wide * factor), round(frame.height * factor)

    def to_planes(self, frame: VideoFrame, tags: ColorTags, pts: int) -> Planes | None:
        """Return the planes, cropped and upright; None for RGB and for another size or depth than the first frame's."""
        info = self.info
        if not (frame.width, frame.height) == self.fitted_size(frame, pts) == self.info.coded_size:
            return None
        color = replace(info.color, matrix=tags.matrix, full_range=tags.full_range)
        planes = self.repacker.planes(frame, color, info.siting)
        if planes is None or planes.bit_depth != info.bit_depth:
            return None
        if info.window and info.window.of_bars and "bars" not in self.changed:
            self.watch_bars(planes, pts)
        return planes.cropped(info.crop).oriented(info.orientation)

    def to_rgb(self, frame: VideoFrame, tags: ColorTags, pts: int) -> tuple[ImageArray, Plane | None]:
        """Return image and alpha in the coded orientation."""
        (width, height), (inner_width, inner_height) = self.info.coded_size, self.fitted_size(frame, pts)
        converter = self.converters.setdefault((tags.matrix, tags.full_range), ColorConverter(tags))
        image, alpha = converter.to_rgb(frame, inner_width, inner_height, self.info.bit_depth > 8, self.info.alpha)
        if (inner_width, inner_height) == (width, height):
            return image, alpha
        top, left = (height - inner_height) // 2, (width - inner_width) // 2
        margins = ((top, height - inner_height - top), (left, width - inner_width - left))
        framed = cast(ImageArray, np.pad(image, (*margins, (0, 0))))
        return framed, None if alpha is None else cast(Plane, np.pad(alpha, margins))
