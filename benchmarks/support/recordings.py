"""Replay the recorded frame-by-frame output of a generative upscaler in place of a model, and score the result.

flicker: RMS change of luma between frames, along OpenCV's flow of the ground truth, else of the bicubic upscale.
detail: RMS of the luma's finest octave. Both are relative to the model's own frames.
pulse: the mean change of that detail from frame to frame, in percent.
psnr: of the luma against the ground truth, less that of the model's own frames, in dB.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from image_core.engines.interface import Previous, Step
from image_core.images import ImageArray, Values
from image_core.upscalers.arrays import upsample
from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video import UpscaleOptions, VideoOptions, upscale_frames
from osediff_video.flow.warp import warp

FRAMES = 25
MAX_WIDTH = 512
SCALE = 4
INNER = np.s_[16:-16, 16:-16]

Frames = list[ImageArray]


@dataclass
class Recording:
    """Hold a source, a model's result for each frame, and the ground truth if there is one."""

    name: str
    sources: Frames
    results: Frames
    truths: Frames

    @cached_property
    def bicubic(self) -> Frames:
        size = self.results[0].shape[1::-1]
        return [cv2.resize(source, size, interpolation=cv2.INTER_CUBIC) for source in self.sources]

    @cached_property
    def motions(self) -> list[tuple[Values, np.ndarray]]:
        """Return for each later frame the flow to the previous one, and where that explains it."""
        estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
        motions = []
        for before, now in pairwise(map(read_luma, self.truths or self.bicubic)):
            flow = estimator.calc(now.astype(np.uint8), before.astype(np.uint8), None)
            error = cv2.blur(np.abs(warp(before, flow, cv2.INTER_LANCZOS4) - now), (9, 9))
            motions.append((flow, error[INNER] < 6))
        return motions

    def measure(self, frames: Frames) -> dict[str, float]:
        lumas = [read_luma(frame) for frame in frames]
        changes = [
            np.square(warp(before, flow, cv2.INTER_LANCZOS4) - now)[INNER][is_matched].mean()
            for (before, now), (flow, is_matched) in zip(pairwise(lumas), self.motions, strict=True)
        ]
        details = np.array([(luma - cv2.GaussianBlur(luma, (0, 0), 1.2))[INNER].std() for luma in lumas])
        pulse = 100 * np.abs(np.diff(details)).mean() / details.mean()
        figures = {"flicker": np.sqrt(np.mean(changes)), "detail": details.mean(), "pulse": pulse}
        if self.truths:
            errors = [np.square(luma - read_luma(truth)).mean() for luma, truth in zip(lumas, self.truths, strict=True)]
            figures["psnr"] = 10 * np.log10(255**2 / np.mean(errors))
        return {name: float(value) for name, value in figures.items()}

    def score(self, frames: Frames) -> dict[str, float]:
        """Return the figures that the module's docstring defines."""
        figures = self.measure(frames)
        own = self.measure(self.results)
        figures["flicker"] /= own["flicker"]
        figures["detail"] /= own["detail"]
        if self.truths:
            figures["psnr"] -= own["psnr"]
        return figures

    def crop(self, side: int) -> Recording:
        """Return the middle. side: of the results."""
        top, left = ((length - side) // (2 * SCALE) for length in self.results[0].shape[:2])
        small = np.s_[top : top + side // SCALE, left : left + side // SCALE]
        large = np.s_[SCALE * top : SCALE * top + side, SCALE * left : SCALE * left + side]
        return Recording(
            self.name,
            [frame[small].copy() for frame in self.sources],
            [frame[large].copy() for frame in self.results],
            [frame[large].copy() for frame in self.truths],
        )


def read_luma(image: ImageArray) -> Values:
    return cv2.cvtColor(image.astype(np.float32), cv2.COLOR_RGB2GRAY)


def read_frames(path: Path, max_width: int) -> Frames:
    with av.open(str(path)) as container:
        frames = [frame.to_ndarray(format="rgb24") for frame in islice(container.decode(video=0), FRAMES)]
    return reduce_frames(frames, min(max_width, frames[0].shape[1]))


def reduce_frames(frames: Frames, width: int) -> Frames:
    factor = width / frames[0].shape[1]
    return [cv2.resize(frame, None, fx=factor, fy=factor, interpolation=cv2.INTER_AREA) for frame in frames]


def load_recording(folder: Path) -> Recording:
    """Read input.mp4, model.mp4 and gt.mp4, if that exists. Some inputs were published upscaled."""
    results = read_frames(folder / "model.mp4", MAX_WIDTH)
    sources = reduce_frames(read_frames(folder / "input.mp4", MAX_WIDTH), results[0].shape[1] // SCALE)
    truths = read_frames(folder / "gt.mp4", MAX_WIDTH) if (folder / "gt.mp4").is_file() else []
    return Recording(folder.name, sources, results, truths)


class Replay:
    """Stand in for a one-step network: answer each input with the recorded result. calls: the frames so far."""

    sees_image = False
    networks = ()

    def __init__(self, recording: Recording) -> None:
        self.size = recording.results[0].shape[:2]
        self.starts = [upsample(source, self.size) for source in recording.sources]
        self.results = [upsample(result, self.size) for result in recording.results]
        self.calls = 0

    def find_frames(self, step: Step) -> list[int]:
        self.calls += len(step.starts)
        height, width = self.size
        return [int(np.argmin([cv2.norm(one[:height, :width], own) for own in self.starts])) for one in step.starts]

    def generate(self, step: Step) -> Sequence[Values]:
        return [self.results[index].copy() for index in self.find_frames(step)]

    def predict_latents(self, _: Step) -> Sequence[Any] | None:
        return None


class ReplayThroughVae(Replay):
    """Pass the recorded results through a model that only encodes and decodes. Its features are computed once."""

    def __init__(self, recording: Recording, round_trip: OneStepUpscaler) -> None:
        super().__init__(recording)
        self.round_trip = round_trip
        self.features: dict[int, Any] = {}

    def generate(self, step: Step) -> Sequence[Values]:
        return [self.decode_latent(step, features, None)[0] for features in self.predict_latents(step)]

    def predict_latents(self, step: Step) -> Sequence[Any]:
        indices = self.find_frames(step)
        for index in set(indices) - self.features.keys():
            recorded = replace(step, starts=[self.results[index]], embedding=self.round_trip.embedding)
            [self.features[index]] = self.round_trip.network.predict_latents(recorded)
        return [self.features[index] for index in indices]

    def decode_latent(self, step: Step, latent: Any, previous: Previous | None) -> tuple[Values, Any]:
        return self.round_trip.network.decode_latent(step, latent, previous)


def run_chain(recording: Recording, network: Replay, **video: Any) -> Frames:
    """Return what the chain makes of a recording, with the settings of `sd21` but no colour fix."""
    model = OneStepUpscaler(network, None, UpscaleOptions(SCALE), bytes_per_pixel=100, generative=True)
    network.calls = 0
    return list(upscale_frames(recording.sources, model=model, video=VideoOptions(**video)))
