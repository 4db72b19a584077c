"""Bound what waits between the stages of the pipeline by bytes: a frame may have a thousand pixels or millions."""

import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import TypeVar

from osediff_video.plan import VideoPlan
from osediff_video.prefetch import StageHangsError, prefetch
from osediff_video.types import Frame

T = TypeVar("T")

DECODER_PATIENCE_S = 120.0
QUEUE_BYTES, MOST_QUEUED = 256 << 20, 4
FLOW_BYTES = 12
"""Of a pixel of the input: two numbers of flow and one of confidence, float32."""

KNOWN_BYTES = 4
"""Of a pixel of the output, at most: the luma of the multi-frame upscale, float32."""

LATENT_BYTES = 4 + 12 + KNOWN_BYTES
"""Of a pixel of the output, at most: 64 latent channels a block of 8 x 8, and a cascade's reference and hold."""


@dataclass(frozen=True)
class StepBytes:
    """Hold the memory of one item between two stages of the pipeline, in bytes."""

    frame: int
    model_input: int
    predicted: int
    result: int


def step_bytes(plan: VideoPlan, blend: bool, fuse: bool = False) -> StepBytes:
    """Return how much memory an item takes behind each stage, for the queues between them."""
    sample = 2 if plan.info.bit_depth > 8 else 1
    frame = plan.info.height * plan.info.width * (4 if plan.info.alpha else 3) * sample
    motion = plan.info.height * plan.info.width * FLOW_BYTES if blend else 0
    output = plan.height * plan.width * 3 * sample
    latents = plan.height * plan.width * LATENT_BYTES if plan.options.temporal == "latent" else 0
    inputs = frame + motion + (output if fuse else 0)
    known = plan.height * plan.width * KNOWN_BYTES if fuse else 0
    return StepBytes(frame, inputs + known, inputs + output + latents, frame + output)


def depth(item_bytes: int) -> int:
    """Return how many items a queue may hold; 0 where two of them, beside those in work, are too many."""
    return min(MOST_QUEUED, QUEUE_BYTES // max(1, item_bytes))


def overlapped(
    items: Iterator[T], item_bytes: int, watch: Callable[[], None] = lambda: None, most: int = MOST_QUEUED
) -> Iterator[T]:
    """Let a stage run ahead of its reader, unless there is room for one of its items only."""
    held = min(most, depth(item_bytes))
    return prefetch(items, held, watch) if held else items


def prefetched(frames: Iterable[Frame], plan: VideoPlan) -> Iterator[Frame]:
    """Decode frames in a thread of their own. Raises StageHangsError."""
    return prefetch(frames, max(1, depth(step_bytes(plan, False).frame)), lambda: watch(plan))


def watch(plan: VideoPlan) -> None:
    """Raise StageHangsError when the decoder has produced nothing for long."""
    silence = time.monotonic() - plan.source.last_sign
    if silence > DECODER_PATIENCE_S:
        raise StageHangsError(f"{plan.info.path}: the decoder produced nothing for {silence:.0f} s; giving up")
