"""Choose one background for all frames of a transparent source, where the result holds no transparency."""

import copy
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.errors import OseDiffError
from image_core.storage.reading import suppress_damage
from osediff_video.files.suffixes import PIPE
from osediff_video.media.reading.glimpse import glimpse
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.sources.animation import AnimationSource
from osediff_video.sources.cropping import FramedSource
from osediff_video.sources.open import as_sequence
from osediff_video.types import Frame, Source

if TYPE_CHECKING:
    from osediff_video.images.conversion import Background

MOST_PIXELS = 5e7
"""A source with more in all its frames is only sampled, so that planning stays quick."""

PLACES = 12
MOST_FRAMES = 200
IN_VIDEOS = ".mov (ProRes 4444), .mkv (FFV1) or .webm"


def plan_background(encoder: EncoderPlan, source: Source, suffix: str) -> EncoderPlan:
    """Return the plan with a background and a note on it, if it needs one. suffix: of the result; "" for frames."""
    if not source.info.alpha:
        return encoder
    from osediff_video.images.conversion import describe_compositing
    from osediff_video.images.image_file import OPAQUE

    frame_suffix = Path(encoder.frames).suffix.lower()
    is_opaque = not suffix and frame_suffix in OPAQUE
    if encoder.alpha and not is_opaque:
        return encoder
    background = find_background(source)
    if is_opaque:
        note = describe_compositing(background, "BMP" if frame_suffix == ".bmp" else "JPEG", ".png")
    else:
        note = describe_compositing(background, f"{encoder.codec} with {encoder.pix_fmt}", IN_VIDEOS)
    return replace(encoder, background=background, notes=(*encoder.notes, note), losses=(*encoder.losses, note))


def find_background(source: Source) -> "Background | None":
    """Return the background; grey, on which white and black both show, where the picture is unknown."""
    from osediff_video.images.conversion import GREY, choose_background

    source = source.whole if isinstance(source, FramedSource) else source
    info = source.info
    if info.path == PIPE:
        return GREY
    is_short = (info.frame_count_estimate or MOST_PIXELS) * info.height * info.width <= MOST_PIXELS
    can_seek = as_sequence(source) or (isinstance(source, VideoSource) and info.container not in ("gif", "apng"))
    frames = read_places(source) if can_seek and not is_short else read_throughout(source)
    with suppress_damage(OseDiffError):  # the job reports damage when it gets there
        pictures = ((frame.image, frame.alpha) for frame in frames if frame.alpha is not None)
        return choose_background(pictures, info.color) or (None if is_short else GREY)
    return GREY


def read_throughout(source: Source) -> Iterator[Frame]:
    """Decode all frames, and yield evenly spread ones."""
    step = 1 + (source.info.frame_count_estimate or 0) // MOST_FRAMES
    if isinstance(source, VideoSource):
        return islice(VideoSource(source.info, start_s=source.start_s, end_s=source.end_s).frames(), 0, None, step)
    if as_sequence(source) or isinstance(source, AnimationSource):
        # a copy, since reading resets the count of faults
        return islice(copy.copy(source).frames(), 0, None, step)
    return iter(())


def read_places(source: Source, count: int = PLACES) -> Iterator[Frame]:
    """Yield a frame from each of `count` evenly spread places of the selected part. Raises MediaError."""
    info = source.info
    for place in range(count):
        share = Fraction(2 * place + 1, 2 * count)
        if isinstance(source, VideoSource):
            start_s = info.begins_s if source.start_s is None else source.start_s
            end_s = info.begins_s + Fraction(info.duration_s or 0)
            end_s = end_s if source.end_s is None else min(end_s, source.end_s)
            yield from glimpse(source, start_s + share * (end_s - start_s), 1)
        else:
            yield from islice(copy.copy(source).frames(int(share * (info.frame_count_estimate or 0))), 1)
