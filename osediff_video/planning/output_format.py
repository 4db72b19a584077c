"""Compute the size and the format of a result from its source and its order."""

from dataclasses import replace
from fractions import Fraction

from image_core.errors import OutputError, StageError
from image_core.images import scaled_size
from image_core.options.upscale import MAX_SCALE, MIN_SCALE
from osediff_video.files.suffixes import PIPE, ending
from osediff_video.media.writing.encoder import MOST_GIF_RATE
from osediff_video.media.writing.pixel_formats import is_subsampled
from osediff_video.options.parsing import parse_size
from osediff_video.planning.order import Order
from osediff_video.stage import Format, compute_output_format
from osediff_video.types import VideoInfo


def get_suffix(order: Order) -> str:
    return ending(order.target, order.encoding.frames)


def get_format(info: VideoInfo) -> Format:
    return Format(info.height, info.width, info.bit_depth, info.frame_rate, info.time_base)


def after_stages(info: VideoInfo, order: Order, height: int, width: int) -> tuple[VideoInfo, int, int]:
    """Return what the encoder is planned for, once the stages have followed the model. Raises StageError."""
    upscaled = replace(get_format(info), height=height, width=width)
    output = compute_output_format(order.stages, upscaled)
    if order.options.interpolates:
        output = interpolate_format(info, order, output)
    if order.options.realtime and output.frame_rate != info.frame_rate:
        raise StageError("--realtime cannot keep its deadlines with a stage that raises the frame rate")
    rate, count = Fraction(output.frame_rate), info.frame_count_estimate
    info = replace(
        info, bit_depth=output.bit_depth, frame_count_estimate=count and round(count * rate / info.frame_rate)
    )
    slowdown = order.options.slowdown  # the encoder takes the same timestamps in longer units
    return replace(info, frame_rate=rate / slowdown, time_base=output.time_base * slowdown), *output.size


def interpolate_format(info: VideoInfo, order: Order, before: Format) -> Format:
    """Return the format after `--interpolate`. Raises OutputError."""
    from osediff_video.stages.interpolation.retiming import retime_format

    options = order.options
    asked = f"--interpolate {options.interpolate}" if options.interpolate else f"--slow-motion {options.slow_motion}"
    try:
        if (before.frame_rate, before.time_base, before.is_retimed) != (info.frame_rate, info.time_base, False):
            raise ValueError("one of your stages changes the timing too; leave one of them out")
        output = retime_format(before, options)
        if get_suffix(order) == ".gif" and (rate := output.frame_rate / options.slowdown) > MOST_GIF_RATE:
            raise ValueError(f"a GIF holds at most {MOST_GIF_RATE} fps, not {float(rate):g}")
    except ValueError as error:
        raise OutputError(f"{info.path}: {asked}: {error}") from error
    return output


def video_size(info: VideoInfo, order: Order) -> tuple[int, int]:
    """Return height and width of the output frames. Raises OutputError as `output_size`.

    Image sequences and GIF get square pixels. A scale gives even sides where chroma is subsampled.
    """
    size, suffix, aspect = order.options.effective_size, get_suffix(order), info.sample_aspect_ratio
    is_pictures = order.target != PIPE and suffix in ("", ".gif")
    if is_pictures and size is None:
        return square_size(info.height, info.width, aspect, order.scale)
    is_short_side = is_pictures and size is not None and size.strip().isdigit()
    shape = square_size(info.height, info.width, aspect) if is_short_side else (info.height, info.width)
    height, width = output_size(*shape, order.scale, size, 1 if is_short_side else aspect)
    if size is None and order.target != PIPE and is_subsampled(info, order.encoding, suffix):
        return height + height % 2, width + width % 2
    return height, width


def square_size(height: int, width: int, aspect: Fraction, scale: float = 1) -> tuple[int, int]:
    """Return the scaled height and width at which pixels of this aspect ratio are square; no side shrinks for that."""
    return round(height * scale / min(float(aspect), 1)), round(width * scale * max(float(aspect), 1))


def output_size(
    height: int, width: int, scale: float, size: str | None = None, aspect: Fraction | int = 1
) -> tuple[int, int]:
    """Return height and width of the output for an input of this size and sample aspect ratio.

    size: as in `parse_size`, instead of `scale`. Raises OutputError when that is out of the model's range.
    """
    if size is None:
        return scaled_size(height, width, scale)
    target_height, target_width = parse_size(size, height, width, aspect)
    if (target_height, target_width) != parse_size(size, height, width) and target_height >= height:
        target_width = max(target_width, width)  # 480p of a 4:3 DVD: square pixels would lose columns
    factors = (target_height / height, target_width / width)
    if min(factors) < MIN_SCALE or max(factors) > MAX_SCALE:
        times = " to ".join(dict.fromkeys(f"{factor:.3g}" for factor in sorted(factors)))
        raise OutputError(
            f"--size {size} is {target_width} x {target_height}, {times} times the input of {width} x {height}; "
            f"expected {MIN_SCALE:g} to {MAX_SCALE:g} times: "
            f"choose a {'larger' if min(factors) < MIN_SCALE else 'smaller'} size, or --size auto"
        )
    return target_height, target_width
