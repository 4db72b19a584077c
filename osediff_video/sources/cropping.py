"""Apply `crop` to a source: a rectangle that the user names, or the picture within black bars."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import lru_cache
from pathlib import Path

from image_core.errors import MediaError
from image_core.images import to_eight_bit
from osediff_video.files.suffixes import PIPE
from osediff_video.media.reading.bars import Luma, find_bars, sample_frames
from osediff_video.options.parsing import AUTO_CROP, parse_crop
from osediff_video.options.video import VideoOptions
from osediff_video.sources.aspect import with_aspect
from osediff_video.sources.corrections import rotated_info
from osediff_video.sources.detected import Detected
from osediff_video.types import Bookmark, Crop, Faults, Frame, Jump, Planes, Remark, Source, VideoInfo, Window
from osediff_video.types.frame import Samples
from osediff_video.types.geometry import ROTATIONS, UNCROPPED, Orientation

LEAST_BAR_SHARE = 0.05
"""Narrower bars are not worth a suggestion."""
SAMPLED_IMAGES = 60


def choose_window(
    info: VideoInfo, crop: str | None, images: Source | None = None, detected: Detected | None = None
) -> Window | None:
    """Return the part that is kept, None for all. Raises MediaError.

    images: the source, where it is no video. detected: has the bars that a job began with.
    """
    if crop is None:
        return None
    if crop != AUTO_CROP:
        return parse_window(crop, info.width, info.height, info.path)
    if info.path == PIPE:
        raise MediaError("--crop auto has to look through a file first; for a pipe, give the part as WxH+X+Y")
    if detected and detected.window is None:
        return None
    if detected and detected.window and (detected.window.width, detected.window.height) == (info.width, info.height):
        return detected.window  # with another size the source was replaced, which the job reports
    margins = find_bars(sampled_images(images)) if images else detect_bars(info, info.path.stat().st_mtime_ns, False)
    return None if margins == Crop() else Window(info.width, info.height, margins, of_bars=True)


def parse_window(crop: str, width: int, height: int, name: Path | str) -> Window | None:
    """Return the part of a picture that WxH+X+Y names, None for all. Raises MediaError."""
    left, top, wide, high = parse_crop(crop)
    margins = Crop(left, top, width - left - wide, height - top - high)
    if min(margins.right, margins.bottom) < 0:
        raise MediaError(f"{name}: the crop {crop} reaches beyond the frame of {width}x{height}")
    return None if margins == Crop() else Window(width, height, margins)


@lru_cache(8)  # a preview opens its source several times
def detect_bars(info: VideoInfo, changed_ns: int, quick: bool) -> Crop:  # noqa: ARG001 - a key
    return find_bars(sample_frames(info, quick))


def sampled_images(source: Source) -> Iterator[Luma]:
    """Yield the brightest channel of frames from all over an image sequence or an animation."""
    count = source.info.frame_count_estimate or 1
    if source.info.path.is_file():
        frames = source.frames()
    else:
        places = range(0, count, max(1, count // SAMPLED_IMAGES))
        frames = (frame for place in places for frame in itertools.islice(source.frames(place), 1))
    return (to_eight_bit(frame.image).max(2) for frame in frames)


def crop_notes(window: Window | None, crop: str | None) -> list[str]:
    """Return what an automatic crop has found."""
    if crop != AUTO_CROP:
        return []
    if not window:
        return [Remark("--crop auto: no black bars were found")]
    return [Remark(f"black bars are removed: --crop {window}", "cropping: black bars")]


def has_wide_bars(info: VideoInfo) -> bool:
    """Return whether a few samples of a video file have bars that are worth cropping. Raises MediaError."""
    width, height = Window(info.width, info.height, detect_bars(info, info.path.stat().st_mtime_ns, True)).size
    return width * height < (1 - LEAST_BAR_SHARE) * info.width * info.height


def cropped_info(info: VideoInfo, window: Window | None) -> VideoInfo:
    """Return the facts of the part that is kept. info: of the upright picture."""
    if window is None:
        return info
    width, height = window.size
    view_aspect = info.view_aspect and info.view_aspect * Fraction(width * info.height, height * info.width)
    crop = info.crop + window.margins.before(info.orientation)
    return replace(info, width=width, height=height, crop=crop, view_aspect=view_aspect, window=window)


@dataclass
class FramedSource:
    """Turn and crop the frames of a source of images; the reader of a video does so itself."""

    whole: Source
    info: VideoInfo
    turn: Orientation
    margins: Crop = UNCROPPED

    @property
    def faults(self) -> Faults:
        return self.whole.faults

    @property
    def jumps(self) -> Sequence[Jump]:
        return self.whole.jumps

    @property
    def last_sign(self) -> float:
        return self.whole.last_sign

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:  # noqa: ARG002 - as `Source`
        """Yield every frame after the first `skip`."""
        for frame in self.whole.frames(skip):
            yield reframe(frame, self.turn, self.margins)


def reframe(frame: Frame, turn: Orientation, margins: Crop = UNCROPPED) -> Frame:
    """Return a source frame turned, and then cropped."""
    whole = frame.samples
    if isinstance(whole, Planes):
        pixels: Samples = whole.oriented(turn).cropped(margins)
    else:
        pixels = margins(turn(whole))
    alpha = None if frame.alpha is None else margins(turn(frame.alpha))
    return replace(frame, pixels=pixels, original=pixels, alpha=alpha)


def framed_images(images: Source, options: VideoOptions, detected: Detected | None = None) -> Source:
    """Return a source of images with the rotation, the aspect ratio and the crop applied. Raises MediaError."""
    turn = ROTATIONS[options.rotate]
    turned = FramedSource(images, with_aspect(rotated_info(images.info, options.rotate), options.aspect), turn)
    window = choose_window(turned.info, options.crop, turned, detected)
    if window:
        return FramedSource(images, cropped_info(turned.info, window), turn, window.margins)
    if options.rotate:
        return turned
    images.info = turned.info
    return images
