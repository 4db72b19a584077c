"""Warn of an image that a scale factor makes huge."""

from collections.abc import Sequence

from osediff_video.options.parsing import AUTO_SIZE, parse_size

HUGE_PIXELS = 40e6
"""More than an 8K screen shows."""


def list_size_warnings(source: Sequence[int], output: Sequence[int], size: str | None) -> list[str]:
    """Return the warning, or nothing. source, output: height and width. size: as the user gave it."""
    pixels = output[0] * output[1]
    height, width = parse_size(AUTO_SIZE, source[0], source[1])
    if size is not None or pixels <= max(HUGE_PIXELS, height * width):
        return []
    return [
        f"the output will be {output[1]}x{output[0]}, {pixels / 1e6:.0f} megapixels: that is slow, and the file huge; "
        f"--size auto gives {width}x{height}"
    ]
