"""Read what the name of a result says of its size."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.errors import OseDiffError
from osediff_video.files.suffixes import HEIC_IMAGES, PIPE, is_image, is_pattern, is_photo, numbered
from osediff_video.options.parsing import AUTO_SIZE, standard_size
from osediff_video.options.video import VideoOptions

if TYPE_CHECKING:
    from osediff_video.types import VideoInfo


def resolved_label(source: Path, label: str, options: VideoOptions | None = None) -> str:
    """Return the label of a result's name, with "auto" replaced by the size it stands for, such as "1080p"."""
    if label.strip().lower() != AUTO_SIZE or source == PIPE or source.suffix.lower() in HEIC_IMAGES:
        return label  # FFmpeg reads one tile of a HEIC photo

    info = read_info(source, options)
    return standard_size(info.height, info.width, info.sample_aspect_ratio) if info else label


def read_info(source: Path, options: VideoOptions | None) -> "VideoInfo | None":
    """Return the facts of a source after its crop; None if it cannot be read, which planning reports."""
    from osediff_video.media.probe import probe  # with PyAV, for which --help must not wait

    with suppress(OseDiffError, OSError):
        frames = numbered(source) if is_pattern(source) else filter(is_image, source.glob("[!.]*"))
        first = min(frames, default=source)
        info = probe(first)
        if options and first != source:
            info = replace(info, frame_rate=options.fps)
        if not (options and (options.crop or options.aspect or options.rotate)):
            return info

        from osediff_video.sources.animation import is_animated_image
        from osediff_video.sources.open import open_source
        from osediff_video.sources.still_image import read_source_image

        if is_photo(source) and not is_animated_image(source):
            height, width = read_source_image(source, options).image.shape[:2]
            return replace(info, width=width, height=height)
        opened, _ = open_source(source, options.framing)
        return replace(opened.info, frame_rate=info.frame_rate, interlaced=info.interlaced)
    return None
