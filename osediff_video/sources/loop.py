"""Repeat the first frame of a looping animation after its last, so that motion can be interpolated across the end."""

import copy
from collections.abc import Iterator
from dataclasses import replace

from osediff_video.images.edges import fill_transparent
from osediff_video.options.video import VideoOptions
from osediff_video.types import Frame, Source


class Return:
    """Mark that frame. It passes through the model as a new scene, as the first one did."""


def is_looping(source: Source, options: VideoOptions) -> bool:
    from osediff_video.media.gif_tags import ONCE, gif_tags

    is_whole = not options.start_s and options.end_s is None and source.info.path.is_file()
    return (
        is_whole and source.info.container in ("gif", "apng", "png", "webp") and gif_tags(source.info.path).loop != ONCE
    )


def close_loop(frames: Iterator[Frame], source: Source) -> Iterator[Frame]:
    last = None
    for last in frames:
        yield last
    if last and last.duration:
        first = next(copy.copy(source).frames())
        pixels = fill_transparent(first)
        again = replace(last, pixels=pixels, original=first.original, alpha=first.alpha, cut=True)
        yield replace(again, pts=last.pts + last.duration, index=last.index + 1).with_side(Return())
