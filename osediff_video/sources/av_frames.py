"""Convert the frames of PyAV that a program holds, and give results their format, their colour tags and their time."""

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from av import VideoFrame
from av.video.reformatter import ColorRange

from image_core.arrays.placement import to_host
from osediff_video.media.accessors import read_rational
from osediff_video.media.color import ColorConverter, guess_matrix
from osediff_video.media.probe import color_tags, display_matrix, orientation_of
from osediff_video.media.writing.samples import planes_of, rgb_of
from osediff_video.media.yuv import Repacker, depth_of, has_alpha, on_grid, planar_format, sampling_of
from osediff_video.options.video import VideoOptions
from osediff_video.sources.corrections import override_color
from osediff_video.sources.cropping import reframe
from osediff_video.types import UPRIGHT, Frame
from osediff_video.types.planes import LEFT

TAGS = "colorspace", "color_range", "color_primaries", "color_trc"


class Time(NamedTuple):
    """Hold when a frame is shown. An unknown duration or time base is 0."""

    pts: int | None
    duration: int
    time_base: Fraction

    @classmethod
    def from_frame(cls, frame: VideoFrame) -> Time:
        return cls(frame.pts, frame.duration, read_rational(frame.time_base))


class AvFormat:
    """Convert frames with the pixel format and the colours of a first one. YUV does not pass through RGB.

    options: their `input_matrix` and `input_range` replace the tags, also in the results.
    """

    def __init__(self, first: VideoFrame, rate: Fraction = Fraction(25), options: VideoOptions | None = None) -> None:
        self.options = options or VideoOptions()
        self.pix_fmt = "rgba" if first.format.has_palette else first.format.name
        self.bit_depth = min(max(8, depth_of(self.pix_fmt)), 16)
        self.has_alpha = has_alpha(self.pix_fmt)
        self.rate = float(rate)
        tagged = color_tags(first, self.rate)
        self.color = override_color(tagged, self.options)
        self.tags = {name: getattr(first, name) for name in TAGS}
        if self.options.input_matrix != "auto":
            self.tags["colorspace"] = self.color.matrix
        self.result_color = replace(self.color, full_range=True) if self.pix_fmt.startswith("yuvj") else self.color
        if self.result_color.full_range != tagged.full_range:
            self.tags["color_range"] = ColorRange.JPEG if self.color.full_range else ColorRange.MPEG
        # one of each for either direction, which run in different threads
        self.reading = Repacker(), ColorConverter(self.color)
        self.writing = Repacker(), ColorConverter(self.result_color)

    def take(self, frame: VideoFrame) -> Frame:
        """Return a copy of the picture, upright: a new frame of PyAV cannot be given a rotation."""
        matrix = display_matrix(frame)
        return reframe(self.copy_picture(frame), orientation_of(matrix) if matrix else UPRIGHT)

    def copy_picture(self, frame: VideoFrame) -> Frame:
        repacker, converter = self.reading
        color = override_color(color_tags(frame, self.rate), self.options)
        if color.guessed:  # at another size, the guess may be another
            color = replace(color, matrix=self.color.matrix)
        planes = repacker.planes(frame, color, LEFT)
        if planes and not self.has_alpha:
            return Frame(planes=planes)
        image, alpha = converter.to_rgb(frame, frame.width, frame.height, self.bit_depth > 8, self.has_alpha)
        return Frame(pixels=planes or image, alpha=alpha)

    def give(self, frame: Frame, time: Time) -> VideoFrame:
        result = self.convert_picture(frame)
        for name, value in self.tags.items():
            setattr(result, name, value)
        if self.color.guessed and guess_matrix(*frame.size, self.rate) != self.color.matrix:
            result.colorspace = self.color.matrix  # at the new size, a player would guess another
        if time.time_base:
            result.time_base = time.time_base
        result.pts = time.pts
        result.duration = time.duration
        return result

    def convert_picture(self, frame: Frame) -> VideoFrame:
        repacker, converter = self.writing
        if planar_format(self.pix_fmt, self.has_alpha) is None:
            # a copy, since the frame would share its memory with a result that may be repeated
            return converter.from_rgb(to_host(rgb_of(frame)).copy(), self.pix_fmt, frame.alpha)
        sampling = sampling_of(self.pix_fmt) or (2, 2)
        planes = planes_of(frame, self.bit_depth, self.result_color, sampling, on_grid(LEFT, sampling))
        return repacker.frame(planes.moved(None), self.pix_fmt, frame.alpha)
