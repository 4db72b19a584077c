"""Decode each frame with the previous one mixed in, inside the model: `--temporal latent`."""

from collections.abc import Iterator
from dataclasses import replace

from image_core.arrays.placement import get_device, move
from image_core.engines.interface import Previous
from image_core.upscalers.arrays import upsample
from image_core.upscalers.interface import Prediction
from osediff_video.flow.matching import Match
from osediff_video.flow.warp import resize_flow, warp
from osediff_video.opencv import resize
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.motion import get_match, get_movement
from osediff_video.stages.temporal.links import Links
from osediff_video.stages.upscale.stage import attach_result
from osediff_video.types import Frame


class LatentBlend(Stage):
    """Follow `Detail`, which computes batches up to the blend. uses_flow: False takes the flow of `LinkFrames`."""

    context = 11
    """At the default strength, what is older weighs at most 0.7^11, less than 2 %."""

    def __init__(self, scenes: SceneOverrides, uses_flow: bool) -> None:
        self.scenes = scenes
        self.uses_flow = uses_flow

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        last: Prediction | None = None
        for frame in frames:
            deferred = frame.side.get(Prediction)
            if deferred is None:  # tiles have nothing to blend
                last = None
                yield frame
                continue
            if last is None or not get_movement(frame).is_repeated:
                last = deferred.decode(self.describe_previous(frame, last))
            side = {kind: data for kind, data in frame.side.items() if kind is not Prediction}
            yield attach_result(replace(frame, side=side), last.image)

    def describe_previous(self, frame: Frame, last: Prediction | None) -> Previous | None:
        """Return the previous frame at the output's size; None at the start of a scene."""
        links = frame.side.get(Links)
        match = Match(links.to_previous.flow, links.to_previous.confidence) if links else get_match(frame)
        if last is None or match is None:
            return None
        device = get_device(last.image)
        flow = resize_flow(match.flow, *frame.size, device)
        image = warp(upsample(last.image, frame.size), flow)
        confidence = resize(move(match.confidence, device), frame.size)
        return Previous(image, flow, confidence, self.scenes.at(frame).options.temporal_strength, last.features)
