"""List the factors that earlier releases chose unasked, so that their jobs and results are found."""

from collections.abc import Iterator
from pathlib import Path

from osediff_video.files.suffixes import PIPE
from osediff_video.options.video import VideoOptions
from osediff_video.sources.names import read_info


def list_default_scales(source: Path, most: float, options: VideoOptions) -> Iterator[float]:
    """Yield the model's factor `most`, and then that of 0.12.0, which limited only the sides."""
    yield most
    if source != PIPE and (info := read_info(source, options)):
        yield min(most, float(max(1, 4096 // max(info.width, info.height))))
