"""Let the model start from a multi-frame upscale of the scene so far, in place of bicubic."""

import math
from collections.abc import Iterable, Iterator
from dataclasses import replace

import cv2
import numpy as np
import torch

from image_core.backends.bicubic import resize_on_device, resize_with_kernel
from image_core.device.transfer import upload
from image_core.images import AnyImage, ImageArray
from image_core.kinds import Fusion
from osediff_video.temporal.clues import clues_of, same_scene
from osediff_video.temporal.flow import Motion, dis_flow
from osediff_video.temporal.fusion import MOST_SCALE, Estimate, carried, hold_for, initial_estimate
from osediff_video.temporal.fusion_network import FusionNetwork, load_network
from osediff_video.temporal.hold import held_to_known, luma_there, with_detail  # noqa: F401 - the first was here
from osediff_video.temporal.luma import luma_of
from osediff_video.temporal.model_input import ModelInput, with_optical_flow
from osediff_video.temporal.planes import as_planes, resized
from osediff_video.types import Frame

GENTLE = Fusion()

LESS_BLEND = 1 / 3
"""By how much the blend's weight falls where frames are fused: no more flicker, and sharper."""

MOVED_PX, QUIET = 0.2, (1.3, 2.4)
"""From where on something has moved; up to which noise, as `Motion` has it, a video is quiet, and where it is noisy."""


def for_blend(motion: Motion, earlier: Motion | None) -> Motion:
    """Return the motion with less confidence where something moved, unless there is noise.

    Frames that are upsampled from each other agree already, and an image loses sharpness when it is moved. Where
    the scene is lost since the `earlier` motion, its detail would stay as a ghost: there is less confidence too.
    """
    moved = np.clip(np.sqrt(sum(part * part for part in cv2.split(motion.flow))) / MOVED_PX, 0, 1)
    quiet = 1 - np.clip((motion.noise - QUIET[0]) / (QUIET[1] - QUIET[0]), 0, 1)
    lost = max(0, same_scene(earlier) - same_scene(motion)) if earlier else 0
    share = (1 - lost) * (1 - LESS_BLEND * quiet * moved)
    return replace(motion, confidence=motion.confidence * share.astype(np.float32))


def with_neighbours(
    inputs: Iterable[ModelInput],
    height: int,
    width: int,
    device: torch.device | None = None,
    fusion: Fusion = GENTLE,
) -> Iterator[ModelInput]:
    """Give every step its start, (height, width, 3): an array, or a tensor on a device."""
    network = load_network(fusion.head, device or torch.device("cpu"))
    estimate = earlier = None
    before: ImageArray | None = None
    for step in inputs:
        with torch.inference_mode():
            plain = upsampled(step.frame.image, height, width, device)
            estimate = next_estimate(network, estimate, step, before, plain)
            start = with_detail(plain, estimate.shown)
            known = hold_for(fusion.hold, estimate, step.frame.image.shape[:2])
        yield replace(step, start=start, known=known, motion=step.motion and for_blend(step.motion, earlier))
        before, earlier = step.frame.image, step.motion


def fused_shot(shot: Iterable[ImageArray], height: int, width: int, fusion: Fusion = GENTLE) -> list[ModelInput]:
    """Return the start and the optical flow of each image of one shot, as a job computes them."""
    inputs = with_optical_flow((Frame(image, number) for number, image in enumerate(shot)), 0, dis_flow, rough=True)
    return list(with_neighbours(inputs, height, width, fusion=fusion))


def next_estimate(
    network: FusionNetwork, last: Estimate | None, step: ModelInput, before: ImageArray | None, plain: AnyImage
) -> Estimate:
    """Take an estimate on to a step. An equal input keeps it bit for bit; a cut begins anew."""
    if last and step.repeated:
        return last
    image = step.frame.image
    height, width = (min(plain.shape[axis], MOST_SCALE * image.shape[axis]) for axis in (0, 1))
    luma = resized(luma_there(plain), (height, width))
    if last is None or before is None or step.motion is None:
        return initial_estimate(luma)
    scale = math.sqrt(height * width / math.prod(image.shape[:2]))
    clues = [as_planes(part, luma.device) for part in clues_of(luma_of(before), luma_of(image), step.motion, scale)]
    return carried(network, last, luma, *clues)


def upsampled(image: ImageArray, height: int, width: int, device: torch.device | None) -> AnyImage:
    """Return an image upsampled by itself: an array, or a tensor on a device."""
    if device is None:
        return resize_with_kernel(image, height, width)
    there = upload([image], device)
    return resize_on_device(there, height, width)[0].permute(1, 2, 0).to(there.dtype)
