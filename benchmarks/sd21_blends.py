"""Compare temporal blends on the real VAE: flicker against that of the pixel blend at the same sharpness.

python -m benchmarks.sd21_blends DATA WORK product|variants ...

product: `--temporal` off, pixel and latent as they are shipped, with their CPU time. variants: blends in other places
of the decoder, and a latent grid that follows the camera; each alone, and followed by the pixel blend.
Prints JSON lines. `of_pixel` below 1 beats the pixel blend. Frames are written to WORK. Run with OMP_NUM_THREADS=1.
"""

import argparse
import time
from dataclasses import replace
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np
import torch
from PIL import Image
from torch import Tensor

from benchmarks.sd21 import round_trip, show
from image_core.color import adain
from image_core.device.memory import Workload
from image_core.images import tensor_to_values, to_tensor
from osediff_video.options import VideoOptions
from osediff_video.stages.model import request_of
from osediff_video.temporal.blend import blend_frames, choose_blend
from osediff_video.temporal.feature_warp import mixed_features
from osediff_video.temporal.flow import Motion, dis_flow, motion
from osediff_video.temporal.latent_blend import LatentBlend
from osediff_video.temporal.model_input import with_optical_flow
from osediff_video.temporal.pixel_blend import PixelBlend
from osediff_video.types import Frame
from tests.support.real_vae import flicker_and_sharpness

HEIGHT, WIDTH, FRAMES, PAN_PX = 128, 160, 8, (0.6, 0.3)
PIXEL = PixelBlend.of(VideoOptions.temporal_strength, generative=True)
PLACES = {"latent": 0, "features at 1/8": 5, "features at 1/4": 9, "features at 1/2": 13}
"""After how many of the decoder's steps. The product blends at full size."""


def panned(path: Path) -> list[np.ndarray]:
    image = np.array(Image.open(path).convert("RGB"))
    shifts = (np.float32([[1, 0, -300 - PAN_PX[0] * n], [0, 1, -200 - PAN_PX[1] * n]]) for n in range(FRAMES))
    return [cv2.warpAffine(image, shift, (WIDTH, HEIGHT), flags=cv2.INTER_LANCZOS4) for shift in shifts]


def middle_of(path: Path, rows: int) -> list[np.ndarray]:
    with av.open(path) as video:
        frames = [frame.to_ndarray(format="rgb24") for frame in islice(video.decode(video=0), 10, 10 + FRAMES)]
    factor = rows / len(frames[0])
    frames = [cv2.resize(frame, None, fx=factor, fy=factor, interpolation=cv2.INTER_AREA) for frame in frames]
    top, left = (rows - HEIGHT) // 2, (frames[0].shape[1] - WIDTH) // 2
    return [frame[top : top + HEIGHT, left : left + WIDTH].copy() for frame in frames]


class Clip:
    """Hold a clip, its flow, and the flicker and sharpness of the pixel blend at all weights."""

    def __init__(self, name: str, truths: list[np.ndarray], noise: float, model: Any) -> None:
        draw = np.random.default_rng(0)
        self.name, self.truths, self.model = name, truths, model
        self.images = [(one + draw.normal(0, noise, one.shape)).round().clip(0, 255).astype(np.uint8) for one in truths]
        self.steps = list(with_optical_flow([Frame(one, n) for n, one in enumerate(self.images)], 0, dis_flow))
        self.true_motions = [None, *(motion(*pair) for pair in pairwise(truths))]
        self.off, self.off_s = self.blended(None, keep_latent=False)
        self.curve = np.array([self.scores(self.pixel(self.off, high)) for high in (0.7, 0.6, 0.5, 0.4, 0.3, 0.15, 0)])

    def blended(self, blend: Any, keep_latent: bool, decode: bool = True) -> tuple[list[np.ndarray], float]:
        began, requests = time.process_time(), (request_of(step, self.model, keep_latent) for step in self.steps)
        made = (self.model.predict([replace(request, decode=decode, deep=False)])[0] for request in requests)
        steps = (step.with_prediction(one) for step, one in zip(self.steps, made, strict=True))
        frames = (
            [one for _, one in blend_frames(steps, lambda _: blend)] if blend else [s.prediction.image for s in steps]
        )
        return frames, time.process_time() - began

    def pixel(self, frames: list[np.ndarray], high: float = PIXEL.high) -> list[np.ndarray]:
        results = [frames[0].astype(np.float32)]
        for frame, step in zip(frames[1:], self.steps[1:], strict=True):
            results.append(replace(PIXEL, high=high).mixed(frame, results[-1], step.motion))
        return [one.round().clip(0, 255).astype(np.uint8) for one in results]

    def scores(self, frames: list[np.ndarray]) -> tuple[float, float]:
        return flicker_and_sharpness(frames, self.truths, self.true_motions)

    def show(self, blend: str, frames: list[np.ndarray], **more: float) -> None:
        """Beyond the sharpest pixel blend, `of_pixel` is against that one."""
        flicker, sharpness = self.scores(frames)
        of_pixel = flicker / float(np.interp(sharpness, self.curve[:, 1], self.curve[:, 0]))
        psnr = cv2.PSNR(np.vstack(frames[3:]), np.vstack(self.truths[3:]))
        show(clip=self.name, blend=blend, flicker=flicker, sharpness=sharpness, of_pixel=of_pixel, psnr=psnr, **more)

    def show_both(self, blend: str, decoded: list[Tensor]) -> None:
        fixed = (adain(one, to_tensor([image])) for one, image in zip(decoded, self.images, strict=True))
        frames = [tensor_to_values(one, 255).round().clamp(0, 255).byte().numpy() for one in fixed]
        self.show(blend, frames)
        self.show(f"{blend}, then pixel", self.pixel(frames))


def product(clip: Clip, work: Path) -> None:
    began = time.process_time()
    pixel = clip.pixel(clip.off)
    pixel_s = clip.off_s + time.process_time() - began
    latent, latent_s = clip.blended(choose_blend(VideoOptions(temporal="latent"), clip.model), True, decode=False)
    clip.show("off", clip.off, cpu_s=clip.off_s)
    clip.show("pixel", pixel, cpu_s=pixel_s)
    clip.show("latent", latent, cpu_s=latent_s)
    Image.fromarray(np.hstack([one[-1] for one in (clip.truths, clip.off, pixel, latent)])).save(
        work / f"{clip.name}.png"
    )


@torch.inference_mode()
def variants(clip: Clip, _: Path) -> None:
    frames, seconds = clip.blended(LatentBlend(PIXEL, clip.model), keep_latent=True)
    clip.show("pixel blend encoded again", frames, cpu_s=seconds)
    vae = clip.model.in_strips(Workload(1, None), to_tensor(clip.images[:1]))
    maps, done = [vae.encode(to_tensor([image])) for image in clip.images], 0
    for name, place in PLACES.items():
        maps, done = [vae.computed(vae.decoding[done:place], one) for one in maps], place
        mixed = maps[:1]
        for features, step in zip(maps[1:], clip.steps[1:], strict=True):
            small = reduced(step.motion, features.shape[2:])
            mixed.append(mixed_features(features, mixed[-1], small, 0.5, features.device))
        clip.show_both(name, [vae.computed(vae.decoding[place:], one).clamp(-1, 1) for one in mixed])
    camera = np.cumsum([(0, 0), *(np.median(step.motion.flow, (0, 1)) for step in clip.steps[1:])], 0)
    anchored = []
    for image, (x, y) in zip(clip.images, camera.round().astype(int) % 8, strict=True):
        padded = to_tensor([np.pad(image, ((y, 8 - y), (x, 8 - x), (0, 0)), mode="reflect")])
        anchored.append(vae.decode(vae.encode(padded), padded)[..., y : y + HEIGHT, x : x + WIDTH])
    clip.show_both("grid follows the camera", anchored)


def reduced(full: Motion, size: Any) -> Motion:
    flow, confidence = (
        cv2.resize(one, size[::-1], interpolation=cv2.INTER_AREA) for one in (full.flow, full.confidence)
    )
    return Motion(flow * (size[0] / HEIGHT), confidence)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("parts", nargs="+", choices=("product", "variants"))
    given = parser.parse_args()
    given.work.mkdir(exist_ok=True)
    model, videos = round_trip(given.work), given.data / "video/clips"
    clips = [
        Clip("pan", panned(given.data / "val/kodak24/kodim05.png"), 0, model),
        Clip("dog", middle_of(videos / "sam2_01_dog.mp4", 360), 2, model),
        Clip("carphone", middle_of(videos / "skvideo_carphone_pristine.mp4", 144), 2, model),
    ]
    for clip in clips * ("product" in given.parts):
        product(clip, given.work)
    for clip in clips[:2] * ("variants" in given.parts):
        variants(clip, given.work)


if __name__ == "__main__":
    main()
