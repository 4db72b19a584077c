"""Read the colour profile of a GIF, which neither Pillow nor FFmpeg reports."""

ICC_EXTENSION = b"\x21\xff\x0bICCRGBG1012"
"""How the application extension with a profile begins (ICC.1, annex B)."""


def find_profile(data: bytes) -> bytes | None:
    """Return the ICC profile of a GIF, as far as it is there."""
    start = data.find(ICC_EXTENSION)
    if start < 0:
        return None
    position = start + len(ICC_EXTENSION)
    blocks = []
    while position < len(data) and (length := data[position]):
        blocks.append(data[position + 1 : position + 1 + length])
        position += 1 + length
    return b"".join(blocks) or None
