"""Apply `crop` to a source: a rectangle that the user names, or the picture within black bars."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from functools import lru_cache

from image_core.errors import MediaError
from image_core.images import to_eight_bit
from osediff_video.files.suffixes import PIPE
from osediff_video.media.reading.bars import Luma, find_bars, sample_frames
from osediff_video.options.parsing import AUTO_CROP, parse_crop
from osediff_video.sources.detected import Detected
from osediff_video.types import Bookmark, Crop, Faults, Frame, Jump, Planes, Remark, Source, VideoInfo, Window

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
        left, top, wide, high = parse_crop(crop)
        margins = Crop(left, top, info.width - left - wide, info.height - top - high)
        if min(margins.right, margins.bottom) < 0:
            raise MediaError(f"{info.path}: the crop {crop} reaches beyond the frame of {info.width}x{info.height}")
    elif info.path == PIPE:
        raise MediaError("--crop auto has to look through a file first; for a pipe, give the part as WxH+X+Y")
    elif detected and detected.window is None:
        return None
    elif detected and detected.window and (detected.window.width, detected.window.height) == (info.width, info.height):
        return detected.window  # with another size the source was replaced, which the job reports
    elif images:
        margins = find_bars(sampled_images(images))
    else:
        margins = detect_bars(info, info.path.stat().st_mtime_ns, False)
    return None if margins == Crop() else Window(info.width, info.height, margins, crop == AUTO_CROP)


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


class CroppedSource:
    """Crop the frames of a source of images; the reader of a video does so itself."""

    def __init__(self, whole: Source, window: Window) -> None:
        self.whole, self.margins, self.info = whole, window.margins, cropped_info(whole.info, window)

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
            whole, alpha = frame.samples, None if frame.alpha is None else self.margins(frame.alpha)
            pixels = whole.cropped(self.margins) if isinstance(whole, Planes) else self.margins(whole)
            yield replace(frame, pixels=pixels, original=pixels, alpha=alpha)


def cropped_images(source: Source, crop: str | None, detected: Detected | None = None) -> Source:
    """Return a source of images with the crop applied. Raises MediaError."""
    window = choose_window(source.info, crop, source, detected)
    return source if window is None else CroppedSource(source, window)
