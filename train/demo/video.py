"""Upscale noisy pans over drawings in each temporal mode, and measure flicker along the known motion."""

from pathlib import Path
from typing import NamedTuple

import av
import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.options.upscale import UpscaleOptions
from image_core.storage.files import replacing
from osediff_video.api.frames import upscale_frames
from osediff_video.api.model import load_upscaler
from osediff_video.options.video import VideoOptions
from train.demo.drawings import COUNT, TAGS, draw

Frames = NDArray[np.uint8]  # (T, H, W, 3) RGB

FRAMES = 17
FPS = 8
SIDE_PX = 192
SCALE = 4
STEP_X, STEP_Y = 3, 1  # pixels a frame; whole ones, so that frames can be compared without interpolation
BLUR_PX = 1.6
NOISE = 0.1  # of the range [-1, 1]
WARMUP_FRAMES = 4
MARGIN_PX = 24

MODES = {
    "--temporal off": VideoOptions(temporal="off"),
    "default": VideoOptions(),
    "--temporal latent": VideoOptions(temporal="latent"),
    "--temporal-strength 0.95": VideoOptions(temporal_strength=0.95),
}


class Pan(NamedTuple):
    """Hold a camera pan over one drawing. low: blurred, downscaled and noisy."""

    tag: str
    low: Frames
    high: Frames


class VideoScores(NamedTuple):
    """Hold the scores of a result. flicker: RMS change along the motion. detail: RMS gradient. Both in code values."""

    flicker: float
    detail: float
    psnr: float


def film_pans(seed: int = COUNT) -> list[Pan]:
    """Return one pan for each tag. Seeds below `COUNT` are those of the training images."""
    rng = np.random.default_rng(seed)
    pans = []
    for tag in TAGS:
        drawing = draw(tag, SIDE_PX + FRAMES * STEP_X, rng)
        high = np.stack([drawing[n * STEP_Y :, n * STEP_X :][:SIDE_PX, :SIDE_PX] for n in range(FRAMES)])
        pans.append(Pan(tag, np.stack([_degrade(frame, rng) for frame in high]), high))
    return pans


def _degrade(frame: NDArray[np.uint8], rng: np.random.Generator) -> NDArray[np.uint8]:
    blurred = cv2.GaussianBlur(frame.astype(np.float32), (0, 0), BLUR_PX)
    small = cv2.resize(blurred, None, fx=1 / SCALE, fy=1 / SCALE, interpolation=cv2.INTER_AREA)
    return np.rint(small + rng.normal(0, NOISE * 127.5, small.shape)).clip(0, 255).astype(np.uint8)


def upscale_pans(model: Path, pans: list[Pan]) -> dict[str, list[Frames]]:
    """Return the results of the pans in each of `MODES`, with their tags as prompts."""
    results: dict[str, list[Frames]] = {mode: [] for mode in MODES}
    for pan in pans:
        upscaler = load_upscaler(str(model), UpscaleOptions(SCALE, prompt=pan.tag), device="cpu")
        for mode, video in MODES.items():
            results[mode].append(np.stack(list(upscale_frames(pan.low, model=upscaler, video=video))))
    return results


def score_pans(results: list[Frames], pans: list[Pan]) -> VideoScores:
    """Return the means over the pans, without their first frames and borders."""
    inner = np.s_[WARMUP_FRAMES:, MARGIN_PX:-MARGIN_PX, MARGIN_PX:-MARGIN_PX]
    scores = []
    for result, pan in zip(results, pans, strict=True):
        frames = result[inner].astype(np.float32)
        changes = frames[:-1, STEP_Y:, STEP_X:] - frames[1:, :-STEP_Y, :-STEP_X]
        flicker = np.std(changes)
        detail = np.std(np.diff(frames, axis=2))
        errors = frames - pan.high[inner]
        peak_to_noise = 255**2 / np.square(errors).mean()
        psnr = 10 * np.log10(peak_to_noise)
        scores.append((flicker, detail, psnr))
    return VideoScores(*np.mean(scores, 0).tolist())


def write_video(clips: list[Frames], path: Path) -> None:
    """Write clips side by side, as H.264 for a browser. Raises OSError."""
    frames = np.concatenate(clips, axis=2)
    with replacing(path) as part, av.open(str(part), "w") as container:
        stream = container.add_stream("libx264", FPS, options={"crf": "10"})
        stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "rgb24")))
        container.mux(stream.encode())
