"""Decode each frame with the previous one mixed in, inside the model: `--temporal latent`."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from image_core.arrays.placement import get_device
from image_core.arrays.steps import run_step
from image_core.engines.interface import Previous
from image_core.images import ImageArray, Values
from image_core.upscalers.arrays import upsample
from osediff_video.flow.matching import Match
from osediff_video.flow.warp import resize_flow, warp
from osediff_video.opencv import resize
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.motion import get_match, get_movement
from osediff_video.stages.temporal.links import Links
from osediff_video.stages.upscale.calls import decode_latent
from osediff_video.stages.upscale.values import Latent, attach_result
from osediff_video.types import Frame


class State(NamedTuple):
    """Hold the last frame's result, and what the model keeps of it for the blend."""

    image: ImageArray
    features: Any


class LatentBlend(Stage):
    """Follow `Detail`, which computes batches up to the blend. uses_flow: False takes the flow of `LinkFrames`."""

    context = 11
    """At the default strength, what is older weighs at most 0.7^11, less than 2 %."""

    def __init__(self, scenes: SceneOverrides, uses_flow: bool) -> None:
        self.scenes = scenes
        self.uses_flow = uses_flow
        self.is_asynchronous = scenes.usual.upscaler.planner.replays

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        last: State | None = None
        for frame in frames:
            latent = frame.side.get(Latent)
            if latent is None:  # tiles have nothing to blend
                last = None
                yield frame
                continue
            if last is None or not get_movement(frame).is_repeated:
                prediction, features = decode_latent(latent, self.describe_previous(frame, last), frame.size)
                last = State(prediction.image, features)
            yield attach_result(frame, last.image)

    def describe_previous(self, frame: Frame, last: State | None) -> Previous | None:
        """Return the previous frame at the output's size; None at the start of a scene."""
        links = frame.side.get(Links)
        match = Match(links.to_previous.flow, links.to_previous.confidence) if links else get_match(frame)
        if last is None or match is None:
            return None
        image, flow, confidence = run_step(get_device(last.image), warp_previous, last.image, match, frame.size)
        return Previous(image, flow, confidence, self.scenes.at(frame).options.temporal_strength, last.features)


def warp_previous(image: ImageArray, match: Match, size: tuple[int, int]) -> tuple[Values, Values, Values]:
    """Return the previous result on the present frame, with the flow and its confidence at that size."""
    flow = resize_flow(match.flow, *size)
    return warp(upsample(image, size), flow), flow, resize(match.confidence, size)
