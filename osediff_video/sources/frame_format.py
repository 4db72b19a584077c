"""Decide whether the frames of a sequence are read as they are stored, or converted to sRGB."""

from collections.abc import Sequence
from dataclasses import replace
from functools import reduce

from osediff_video.images.exr import Box
from osediff_video.images.frame_template import FrameTemplate
from osediff_video.images.hdr_stills import tagged_color
from osediff_video.images.image_file import CLIPPED
from osediff_video.images.metadata import BARE, describe_losses
from osediff_video.images.profiles import is_srgb
from osediff_video.sources.frame_headers import FrameHeader

CONVERTED = "frames are converted from their colour profile to sRGB"
ROUNDED = "floating-point frames become 16 bits, and values outside 0 to 1 are clipped; convert them to EXR to keep all"


def choose_template(headers: Sequence[FrameHeader], suffix: str | None) -> tuple[FrameTemplate, list[str]]:
    """Return what the result takes over, and what it loses. suffix: of its frames; None for a video."""
    readable = [header for header in headers if not header.problem]
    if suffix and all(header.cinema and header.cinema.suffix == suffix for header in readable):
        files = tuple(None if header.problem else header.path for header in headers)
        overscan = reduce(Box.union, (header.overscan for header in readable))
        return FrameTemplate(files=files, is_linear=suffix == ".exr", overscan=overscan), []

    kinds = dict.fromkeys(header.cinema for header in readable if header.cinema)
    losses = describe_losses([(kind.content, kind.suffix) for kind in kinds])
    losses += [CLIPPED] if any(kind.suffix == ".exr" for kind in kinds) else []
    losses += [ROUNDED] if any(header.has_floats for header in readable) else []
    template = FrameTemplate(
        is_grey=all(header.is_grey for header in readable),
        is_uncompressed=all(header.is_uncompressed for header in readable),
    )
    profiles = {header.icc if header.icc and not tagged_color(header.path) else None for header in readable}
    if len(profiles) == 1 and suffix and suffix not in BARE:
        return replace(template, icc=profiles.pop()), losses
    if not all(map(is_srgb, filter(None, profiles))):
        remedy = "they have different ones" if len(profiles) > 1 else "frames of .tif or .png keep it"
        losses.append(f"{CONVERTED}; {remedy}")
    return template, losses
