"""Choose what an encoded stream says of its pictures: aspect ratio, colour, chroma siting and HDR metadata."""

from dataclasses import replace
from fractions import Fraction

from osediff_video.media.color import is_hd, is_rgb
from osediff_video.media.yuv import sampling_of
from osediff_video.types import ColorTags, VideoInfo
from osediff_video.types.color import BT709, BT2020, RGB, SRGB, UNSAID
from osediff_video.types.planes import LEFT, TOP_LEFT

STATES_RANGE = {"libx264", "libx265", "libsvtav1", "libvpx-vp9", "ffv1", "mjpeg"}
"""Encoders whose output can be marked as full range. All others, ProRes among them, get limited range."""

UNSPECIFIED = 0, UNSAID, 3
"""The values of primaries and transfer that are reserved, or say nothing."""

ROUNDING = Fraction(1, 100)
"""An aspect ratio that differs by less comes from rounding the size, and is ignored."""


def encoded_aspect(info: VideoInfo, height: int, width: int) -> Fraction:
    """Return the sample aspect ratio that shows the output in the shape of the source."""
    exact = info.display_aspect * height / width
    usual = min(info.sample_aspect_ratio, Fraction(1), key=lambda ratio: abs(exact / ratio - 1))
    return usual if abs(exact / usual - 1) < ROUNDING else exact.limit_denominator(1000)


def encoded_color(info: VideoInfo, codec: str, pix_fmt: str) -> ColorTags:
    """Return the tags of what is encoded: the source's, as far as the codec and the pixel format can state them."""
    color = info.color
    if is_rgb(pix_fmt):
        return ColorTags(RGB, color.primaries, color.transfer, True)
    if color.matrix == RGB:
        primaries = BT709 if color.primaries == UNSAID else color.primaries
        transfer = BT709 if color.transfer in (UNSAID, SRGB) else color.transfer
        color = ColorTags(BT2020 if primaries == BT2020 else BT709, primaries, transfer, False)
    if pix_fmt.startswith("yuvj") or sampling_of(pix_fmt) is None:
        return replace(color, full_range=True)
    if codec not in STATES_RANGE or sampling_of(info.pix_fmt) is None:
        return replace(color, full_range=False)
    return color


def adapt_to_tv(color: ColorTags, pix_fmt: str, width: int, height: int) -> ColorTags:
    """Return the tags under which a TV that ignores some of them still shows these colours.

    The samples are converted to the new range and matrix. Primaries and transfer are only filled in.
    """
    if color.matrix == RGB:
        return color
    usual = BT2020 if color.is_hdr else BT709
    return ColorTags(
        matrix=BT709 if is_hd(height, width) and not color.is_hdr else color.matrix,
        primaries=usual if color.primaries in UNSPECIFIED else color.primaries,
        transfer=BT709 if color.transfer in UNSPECIFIED else color.transfer,
        full_range=pix_fmt.startswith("yuvj") or sampling_of(pix_fmt) is None,
        guessed=color.guessed,
    )


def encoded_siting(info: VideoInfo, codec: str) -> tuple[float, float]:
    """Return left, which players assume without a tag, or the top left of Ultra HD where the bitstream can state it."""
    is_kept = info.siting == TOP_LEFT and sampling_of(info.pix_fmt) == (2, 2) and codec in ("libx265", "libsvtav1")
    return TOP_LEFT if is_kept else LEFT


def matrix_name(matrix: int) -> str:
    return {1: "BT.709", 5: "BT.601 (625 lines)", 6: "BT.601 (525 lines)", 9: "BT.2020"}.get(matrix, str(matrix))


def light_options(info: VideoInfo, codec: str, options: dict[str, str]) -> dict[str, str] | None:
    """Return options that write HDR10 mastering data, merged with the user's; None when the codec has none."""
    light = info.light
    words = [options.get({"libx265": "x265-params", "libsvtav1": "svtav1-params"}.get(codec, ""), "")]
    if codec == "libx265":
        words.append("hdr10=1")
        if light.mastering:
            words.append(f"master-display={light.mastering}")
        if light.content:
            words.append(f"max-cll={light.content[0]},{light.content[1]}")
        return {"x265-params": ":".join(filter(None, words))}
    if codec == "libsvtav1":
        if light.mastering:
            words.append(f"mastering-display={svt_mastering(light.mastering)}")
        if light.content:
            words.append(f"content-light={light.content[0]},{light.content[1]}")
        return {"svtav1-params": ":".join(filter(None, words))}
    return None


def svt_mastering(words: str) -> str:
    """Convert x265's whole numbers to the fractions that SVT-AV1 reads: G(.265,.69)...L(1000,.0001)."""
    parts = []
    for point in words.split(")")[:-1]:
        name, numbers = point.split("(")
        unit = 10_000 if name == "L" else 50_000
        parts.append(f"{name}({','.join(f'{int(n) / unit:.5f}' for n in numbers.split(','))})")
    return "".join(parts)
