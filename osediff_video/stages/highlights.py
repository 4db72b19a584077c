"""Hold frames of linear light to the levels of their source."""

from collections.abc import Iterator
from dataclasses import replace

from osediff_video.images.highlights import keep_highlights
from osediff_video.stage import Stage
from osediff_video.types import Frame


class Highlights(Stage):
    """Apply `keep_highlights` to each frame that was changed."""

    uses_device = restarts = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            is_copy = frame.pixels is frame.original
            yield frame if is_copy else replace(frame, image=keep_highlights(frame.source.image, frame.image))
