"""Slide a window over the measurements of a stream of frames."""

from collections import deque
from collections.abc import Iterator

from osediff_video.prefetch import look_ahead


def slide_frames[F, T](measured: Iterator[tuple[F, T]], before: int, after: int) -> Iterator[tuple[F, dict[int, T]]]:
    """Yield each frame with the measurements around it, by their distance. Earlier frames are not kept."""
    earlier = deque[T](maxlen=before)
    for (frame, own), later in look_ahead(measured, after):
        items = [*earlier, own, *(item for _, item in later)]
        yield frame, dict(enumerate(items, -len(earlier)))
        earlier.append(own)
