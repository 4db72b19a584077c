"""Keep the encoder from limiting a model on a GPU."""

import math
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

from image_core.device.free_memory import free_ram
from image_core.device.processor import default_threads
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.encoder_threads import estimate_encoder_bytes
from osediff_video.media.yuv import depth_of
from osediff_video.planning.plan import VideoPlan

X264_THREADS_WITH_GPU = "16"
"""A fixed number, since it decides bits. The usual four keep up with a model on a CPU, and take less memory."""

ENCODER_CORES = 12
"""What one software encoder keeps busy."""

ENCODERS_SHARE = 0.25
"""Of the free RAM, for the encoders and the frames that wait for them. Up to three processes may take as much."""

PATIENCE_S, LIMITING_SHARE = 20.0, 0.7


def encoder_for_device(plan: VideoPlan, is_on_gpu: bool) -> EncoderPlan:
    """Return the encoder of a job whose model runs on a GPU or on the CPU.

    Under a bitrate cap, only one thread gives the same bits in every run. A GPU would wait for it, so speed wins.
    """
    encoder = plan.encoder
    if not is_on_gpu or encoder.codec != "libx264" or "threads" in plan.encoding.options:
        return encoder
    return replace(encoder, options=tuple(sorted((dict(encoder.options) | {"threads": X264_THREADS_WITH_GPU}).items())))


def lift_thread_limit(plan: VideoPlan, is_on_gpu: bool, report: Callable[[str], None]) -> VideoPlan:
    """Return the plan of a resumed job. One that began with a single x264 thread gets more beside a GPU."""
    encoder = encoder_for_device(plan, is_on_gpu)
    if dict(plan.encoder.options).get("threads") != "1" or encoder == plan.encoder:
        return plan
    report(f"note: this job began with one x264 thread, and goes on with {X264_THREADS_WITH_GPU} to keep the GPU busy")
    return replace(plan, encoder=encoder)


def count_encoders(plan: VideoPlan, is_on_gpu: bool) -> tuple[int, int]:
    """Return how many segments are encoded at once, and how many frames may wait for each.

    An encoder is idle while it fills its lookahead, and a GPU would be while that drains. So there are at least two.
    """
    encoder = plan.encoder.intermediate
    threads = default_threads()
    pixels = plan.height * plan.width
    encoder_bytes = pixels * estimate_encoder_bytes(encoder.codec, dict(encoder.options), threads)
    if not is_on_gpu or not encoder_bytes:  # a hardware encoder is fast, and its sessions are limited
        return 1, 0
    room_bytes = ENCODERS_SHARE * free_ram()
    count = min(1 + math.ceil(threads / ENCODER_CORES), int(room_bytes / 2 // encoder_bytes))
    if count < 2:
        return 1, 0
    frame_bytes = 3 * pixels * (2 if depth_of(encoder.pix_fmt) > 8 else 1)
    return count, min(plan.segment_frames, int(room_bytes / 2 / count // frame_bytes))


def could_use_hardware(plan: VideoPlan, is_on_gpu: bool) -> bool:
    """Return whether a GPU runs the model, and the user left the codec to the program, which chose one for the CPU."""
    return is_on_gpu and plan.encoding.codec is None and plan.encoder.codec in ("libx264", "libx265")


def with_encoder_hint[T](
    frames: Iterable[T], report: Callable[[str], None], clock: Callable[[], float] = time.monotonic
) -> Iterator[T]:
    """Yield the frames to the encoder, and report once if it takes most of the time."""
    began, encoding_s, is_reported = clock(), 0.0, False
    for frame in frames:
        before = clock()
        yield frame
        now = clock()
        encoding_s += now - before
        if not is_reported and now - began > PATIENCE_S and encoding_s > LIMITING_SHARE * (now - began):
            report("note: the GPU waits for the encoder; --codec hardware is faster, at a larger file size")
            is_reported = True
