"""Reduce a shot and pass it through real encoders, in YUV 4:2:0 with centred chroma throughout."""

import os
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction

import numpy as np
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame
from numpy.random import Generator
from numpy.typing import NDArray

from osediff_video.media.writing.encoder_priority import keeping_priority
from train.data.encoders import DECODERS, decode, encoder_options
from train.data.shots.footage import resized

Yuv420 = NDArray[np.uint8]
"""(T, 3 H / 2, W): the planes of each frame one after the other, as FFmpeg stores them."""

AV1 = "libsvtav1"
CODECS = {"libx264": 0.56, "libx265": 0.15, "mpeg2video": 0.13, "libvpx-vp9": 0.08, AV1: 0.05, "mpeg4": 0.03}
QUALITY = {
    "libx264": (12, 23, 36),
    "libx265": (15, 25, 36),
    "mpeg2video": (2, 4, 12),
    "mpeg4": (2, 4, 12),
    "libvpx-vp9": (15, 34, 52),
    AV1: (18, 36, 55),
}
"""Best, most frequent and worst CRF or quantizer."""

OLD_CODECS = {"libx264": 0.15, "mpeg4": 0.23, "mpeg2video": 0.22, "flv": 0.15, "mjpeg": 0.25}
NEW_CODECS = {"libx264": 0.86, "libx265": 0.07, "libvpx-vp9": 0.07}
CRF_RANGES = {"libx264": (14, 36), "libx265": (16, 36), "libvpx-vp9": (18, 52)}

FILTERS = {"BICUBIC": 0.66, "LANCZOS": 0.16, "AREA": 0.12, "BILINEAR": 0.06}


def subsample_chroma(frames: NDArray[np.uint8]) -> Yuv420:
    """Convert (T, H, W, 3) YUV to 4:2:0. Averaging would leave chroma softer than that of real videos."""
    count, height, width = frames.shape[:3]
    halves = np.stack([resized(frame, height // 2, width // 2) for frame in frames])
    chroma = halves[..., 1:].transpose(0, 3, 1, 2).reshape(count, height // 2, width)
    return np.concatenate([frames[..., 0], chroma], axis=1)


def degrade_shot(high: Yuv420, rng: Generator) -> Yuv420:
    """Return a shot at half its size: clean, encoded once, or encoded twice."""
    return encode_shot(scale_shot(high, pick(FILTERS, rng)), rng)


def encode_shot(low: Yuv420, rng: Generator) -> Yuv420:
    for _ in range(rng.choice(3, p=[0.09, 0.82, 0.09])):
        codec = pick(CODECS, rng)
        with ThreadPoolExecutor(1) as thread:  # SVT-AV1 gives the thread that opens it real-time priority, if it may
            low = thread.submit(transcode_shot, low, codec, draw_options(codec, rng)).result()
    return low


def scale_shot(high: Yuv420, interpolation: str, factor: float = 2) -> Yuv420:
    size = {"width": round(high.shape[2] / factor), "height": round(high.shape[1] * 2 // 3 / factor)}
    frames = (VideoFrame.from_ndarray(frame, "yuv420p") for frame in high)
    return np.stack([frame.to_ndarray(**size, interpolation=interpolation) for frame in frames])


def pick(chances: dict[str, float], rng: Generator) -> str:
    return str(rng.choice(list(chances), p=list(chances.values())))


def draw_options(codec: str, rng: Generator) -> dict[str, str]:
    """Draw a quality and a preset, as FFmpeg's options."""
    quality = round(rng.triangular(*QUALITY[codec]))
    if codec == AV1:
        return {"crf": str(quality), "preset": "8", "svtav1-params": "lp=1"}
    preset = pick({"medium": 0.65, "veryfast": 0.27, "ultrafast": 0.08}, rng)
    options = encoder_options(codec, quality, preset)
    if codec == "libvpx-vp9":
        options |= {"deadline": "good", "cpu-used": "4", "lag-in-frames": "16"}
    if codec.startswith("mpeg"):
        options["bf"] = str(rng.choice([0, 2]))
    return options


def draw_generation(rng: Generator, harm: float, is_old: bool) -> tuple[str, dict[str, str]]:
    """Draw an encoder and its options. harm: from 0, hardly visible, to 1."""
    codec = pick(OLD_CODECS if is_old else NEW_CODECS, rng)
    if codec not in CRF_RANGES:
        quantizer = str(round(2 * 8**harm))
        b_frames = str(rng.choice([0, 2])) if codec.startswith("mpeg") else "0"
        return codec, {"qmin": quantizer, "qmax": quantizer, "bf": b_frames, "strict": "unofficial"}
    preset = pick({"medium": 0.45, "veryfast": 0.43, "ultrafast": 0.12}, rng) if codec == "libx264" else "veryfast"
    return codec, encoder_options(codec, round(np.interp(harm, (0, 1), CRF_RANGES[codec])), preset)


def transcode_shot(shot: Yuv420, codec: str, options: dict[str, str]) -> Yuv420:
    """Encode and decode a shot."""
    os.environ.setdefault("SVT_LOG", "0")  # it writes to the terminal past FFmpeg's log
    encoder = VideoCodecContext.create(codec, "w")
    assert isinstance(encoder, VideoCodecContext)
    encoder.height, encoder.width, encoder.pix_fmt = shot.shape[1] * 2 // 3, shot.shape[2], "yuv420p"
    encoder.time_base, encoder.framerate, encoder.thread_count = Fraction(1, 25), Fraction(25), 1
    encoder.options = {**options}
    packets = []
    with keeping_priority():
        for number, planes in enumerate(shot):
            frame = VideoFrame.from_ndarray(planes, "yuv420p")
            frame.pts, frame.time_base = number, encoder.time_base
            packets += encoder.encode(frame)
    frames = decode("libdav1d" if codec == AV1 else DECODERS.get(codec, codec), packets + encoder.encode(None))
    assert len(frames) == len(shot)
    return np.stack([frame.to_ndarray() for frame in frames])
