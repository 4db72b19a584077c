"""Keep programs running that built `PlainResize` or `ViewResize` in place of a model."""

from image_core.options import UpscaleOptions
from image_core.upscalers.lanczos import Lanczos


def make_plain_resize(scale: float = 1.0) -> Lanczos:
    upscaler = Lanczos(UpscaleOptions(scale))
    upscaler.name = upscaler.identity = "plain resize"  # as their jobs have recorded it
    return upscaler
