"""Draw progressive shots for the deinterlacer's training, and record them as interlaced formats do."""

from collections.abc import Sequence
from fractions import Fraction
from pathlib import Path

import cv2
import numpy as np
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image, ImageDraw

from osediff_video.media.interlace.refinement import view_samples
from train.data.drawings import draw_colour
from train.data.encoders import decode
from train.data.shots.footage import Frames, cut_shot, resized
from train.data.shots.graphics import draw_font, graphic, words
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH, filmed, mixed, to_yuv, with_edits, with_foreground

Samples = NDArray[np.uint8]

FORMATS = {"none": 0.36, "mpeg2video": 0.38, "libx264": 0.11, "dvvideo": 0.06, "tape": 0.09}
PIX_FMTS = "yuv420p", "yuv422p", "yuv411p"
DV_SIZE = 480, 720


def draw_shot(clip: Frames, photos: Sequence[Path], rng: Generator) -> Frames:
    """Return a shot with one frame for each field."""
    frames = draw_layer(clip, photos, rng)
    if rng.random() < 0.12:
        frames = frames[[0] * FRAMES]
    if rng.random() < 0.22:
        frames = with_foreground(frames, draw_layer(clip, photos, rng), rng)
    if rng.random() < 0.1:
        frames = add_moving_text(frames, rng)
    if rng.random() < 0.03:  # progressive frames
        frames = frames[np.arange(FRAMES) // 2 * 2]
    frames = with_edits(frames, (), rng)
    if rng.random() < 0.55:  # cameras filter vertically against line twitter
        sigmas = rng.uniform(0.1, 0.6), rng.uniform(0.42, 0.7)
        frames = np.stack([cv2.GaussianBlur(frame, (3, 5), sigmas[0], None, sigmas[1]) for frame in frames])
    if rng.random() < 0.1:
        frames = sharpen_frames(frames, rng.uniform(0.3, 1.2))
    return np.ascontiguousarray(frames[:: rng.choice([-1, 1]), :, :: rng.choice([-1, 1])])


def draw_layer(clip: Frames, photos: Sequence[Path], rng: Generator) -> Frames:
    kind = rng.choice(["clip", "turned clip", "photo", "graphic", "slats"], p=[0.48, 0.14, 0.25, 0.1, 0.03])
    if kind == "clip":
        return cut_shot(clip, HEIGHT, WIDTH, rng)
    if kind == "turned clip":  # vertical motion is the hard case, and rare
        return np.stack([cv2.transpose(frame) for frame in cut_shot(clip, WIDTH, HEIGHT, rng)])
    with Image.open(photos[int(rng.integers(len(photos)))]) as file:
        photo = np.asarray(file.convert("RGB"))
    if kind == "graphic":
        return filmed(to_yuv(graphic(photo, (), rng)), rng, still=0)
    image = resized(to_yuv(photo), *rng.integers(360, 513, 2).tolist())
    return filmed(add_slats(image, rng) if kind == "slats" else image, rng, still=0)


def add_slats(image: Samples, rng: Generator) -> Samples:
    """Cover an image with nearly horizontal slats in perspective."""
    rows, columns = np.indices(image.shape[:2])
    places = (rows + rng.normal(0, 0.15) * columns) * (1 + rng.normal(0, 4e-4) * columns)
    period = 2.4 * 7 ** rng.random()
    cover = (0.5 + (np.sin(2 * np.pi * places / period) - rng.uniform(-0.3, 0.8)) * period / 6).clip(0, 1)
    return mixed(image, to_yuv(np.full(image.shape, draw_colour(rng), np.uint8)), cover.astype(np.float32))


def add_moving_text(frames: Frames, rng: Generator) -> Frames:
    """Add rolling credits or a ticker, most at a whole number of pixels a field."""
    is_ticker, size, speed = rng.random() < 0.5, rng.uniform(11, 30), rng.uniform(0.5, 5)
    layer = Image.new("RGBA", (WIDTH, HEIGHT), (*draw_colour(rng), int(rng.choice([0, 160, 255]))))
    text, font = "\n".join(words(rng) + words(rng) for _ in range(20)), draw_font((), size, rng)
    ImageDraw.Draw(layer).text((0, 0), text, fill=draw_colour(rng), font=font, stroke_width=int(rng.random() < 0.3))
    pixels, speed = np.array(layer), round(speed) if rng.random() < 0.7 else speed
    if is_ticker:
        top = rng.integers(HEIGHT - 80)
        pixels[:top, :, 3] = pixels[top + int(3 * size) :, :, 3] = 0
    for time, frame in enumerate(frames):
        shift = np.array([[1, 0, speed * time * is_ticker], [0, 1, speed * time * (not is_ticker)]], float)
        moved = cv2.warpAffine(pixels, shift, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP)
        frames[time] = mixed(frame, to_yuv(moved[..., :3].copy()), np.divide(moved[..., 3], 255, dtype=np.float32))
    return frames


def add_fast_motion(frames: Frames, rng: Generator) -> Frames:
    """Add what the flow cannot follow and the clips lack: balls and limbs, a running counter, a cut."""
    frames = frames[[0] * FRAMES] if rng.random() < 0.35 else frames
    for _ in range(rng.integers(2, 7)):
        fill = np.roll(frames[0], rng.integers(HEIGHT, size=2).tolist(), (0, 1))
        flat, share = to_yuv(np.full(fill.shape, draw_colour(rng), np.uint8)), rng.random()
        sprite = np.dstack([cv2.addWeighted(fill, share, flat, 1 - share, 0), np.zeros_like(fill[..., 0])])[:128, :128]
        axes = rng.integers(3, 60), rng.integers(2, 30)
        sprite[..., 3] = cv2.ellipse(sprite[..., 3].copy(), (64, 64), axes, 0, 0, 360, 255, -1, cv2.LINE_AA)
        sprite = cv2.GaussianBlur(sprite, (0, 0), rng.choice([0.3, 0.6, 1.5]))
        place, velocity = rng.uniform(0, (WIDTH, HEIGHT)) - 64, rng.normal(0, rng.choice([3, 8, 18]), 2)
        angle, turn = rng.uniform(0, 360), rng.normal(0, 6)
        for time, frame in enumerate(frames, -FRAMES // 2):
            view = cv2.getRotationMatrix2D((64, 64), angle + turn * time, 1)
            view[:, 2] += place + velocity * time
            moved = cv2.warpAffine(sprite, view, (WIDTH, HEIGHT))
            frame[:] = mixed(frame, moved[..., :3].copy(), np.divide(moved[..., 3], 255, dtype=np.float32))
    if rng.random() < 0.3:
        corner, size, colour = rng.integers(40, 200, 2).tolist(), rng.uniform(0.5, 3), draw_colour(rng)
        for frame, number in zip(frames, rng.integers(1000, size=FRAMES).repeat(rng.integers(1, 3)), strict=False):
            cv2.putText(frame, str(number), corner, cv2.FONT_HERSHEY_SIMPLEX, size, colour, int(4 * size), cv2.LINE_AA)
    if rng.random() < 0.25:
        cut = rng.integers(3, FRAMES - 3)
        frames[cut:] = 255 - frames[cut:, ::-1]
    return frames


def sharpen_frames(frames: Frames, amount: float) -> Frames:
    return np.stack(
        [cv2.addWeighted(one, 1 + amount, cv2.GaussianBlur(one, (7, 7), 1.2), -amount, 0) for one in frames]
    )


def record_shot(frames: Frames, kind: str, rng: Generator) -> tuple[list[Samples], list[VideoFrame]]:
    """Return Y, U and V of the ground truth, (T, h, w), and the frames in one of `FORMATS`, top field first."""
    pix_fmt = {"dvvideo": "yuv411p", "tape": "yuv422p", "none": str(rng.choice(PIX_FMTS))}.get(kind, "yuv420p")
    if kind == "tape":
        sigma = rng.uniform(0.8, 1.8)
        frames = sharpen_frames(np.stack([cv2.GaussianBlur(one, (9, 1), sigma) for one in frames]), rng.uniform(0, 0.7))
    whole = [VideoFrame.from_ndarray(np.stack(cv2.split(frame)), "yuv444p") for frame in frames]
    truth = stack_planes([frame.reformat(format=pix_fmt, interpolation="BICUBIC") for frame in whole])
    woven = [plane[::2].copy() for plane in truth]
    for plane, source in zip(woven, truth, strict=True):
        plane[:, 1::2] = source[1::2, 1::2]
    if kind == "tape" or rng.random() < 0.15:
        strength = rng.uniform(1, 7) if kind == "tape" else rng.uniform(0.4, 3)
        woven = [add_noise(plane, strength, kind == "tape", rng) for plane in woven]
    if kind in ("none", "tape"):
        return truth, build_frames(woven, pix_fmt)
    coded = transcode_fields(build_frames(woven, pix_fmt, DV_SIZE if kind == "dvvideo" else (HEIGHT, WIDTH)), kind, rng)
    return truth, build_frames(stack_planes(coded), pix_fmt)


def add_noise(planes: Samples, strength: float, is_tape: bool, rng: Generator) -> Samples:
    """Add a sensor's noise, or a tape's streaky noise, line jitter and dropouts."""
    lines = planes.reshape(-1, planes.shape[2]).astype(np.float32)
    noise = cv2.GaussianBlur(rng.standard_normal(lines.shape, np.float32), (9, 1), rng.uniform(0.3, 0.6 + is_tape))
    if is_tape:
        lines += np.gradient(lines, axis=1) * rng.normal(0, rng.uniform(0, 0.3), (len(lines), 1))
        for row, column in rng.integers(lines.shape, size=(rng.integers(20), 2)):
            lines[row, column : column + rng.integers(5, 120)] = rng.choice([30, 220])
    return np.rint(lines + noise * (strength / noise.std())).clip(0, 255).astype(np.uint8).reshape(planes.shape)


def transcode_fields(frames: Sequence[VideoFrame], codec: str, rng: Generator) -> list[VideoFrame]:
    encoder, quantizer = VideoCodecContext.create(codec, "w"), str(rng.choice([2, 2, 3, 3, 3, 4, 4, 5, 7, 10]))
    assert isinstance(encoder, VideoCodecContext)
    encoder.height, encoder.width, encoder.pix_fmt = frames[0].height, frames[0].width, frames[0].format.name
    encoder.time_base, encoder.framerate, encoder.thread_count = Fraction(1001, 30000), Fraction(30000, 1001), 1
    options = {"flags": "+ildct+ilme" if rng.random() < 0.9 else "0"} | {
        "mpeg2video": {
            "qmin": quantizer,
            "qmax": quantizer,
            "bf": str(rng.choice([0, 2])),
            "g": str(rng.integers(3, 12)),
        },
        "libx264": {"crf": str(rng.integers(14, 29)), "preset": "faster"},
    }.get(codec, {})
    encoder.options = {**options}
    packets = [packet for frame in (*frames, None) for packet in encoder.encode(frame)]
    return decode("h264" if codec == "libx264" else codec, packets)


def stack_planes(frames: Sequence[VideoFrame]) -> list[Samples]:
    return [np.stack(planes) for planes in zip(*map(view_samples, frames), strict=True)]


def build_frames(planes: Sequence[Samples], pix_fmt: str, size: tuple[int, int] = (HEIGHT, WIDTH)) -> list[VideoFrame]:
    """Undo `stack_planes`. The picture is cropped or repeated to fill `size`."""
    frames = [VideoFrame(size[1], size[0], pix_fmt) for _ in planes[0]]
    for number, frame in enumerate(frames):
        frame.pts = number
        for plane, source in zip(view_samples(frame), planes, strict=True):
            plane[:] = np.tile(source[number], (2, 3))[: len(plane), : plane.shape[1]]
    return frames
