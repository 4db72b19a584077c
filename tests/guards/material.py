"""Test images that no model was trained on. Those that take a scale return the ground truth and a degraded source."""

import io
from functools import cache
from pathlib import Path

import av
import cv2
import numpy as np

from image_core.images import resize_bicubic

PICTURES = Path(__file__).parent
"""Holds the ground truth of two pictures that samples/README.md credits."""

HEIGHT, WIDTH, BAR_PX = 256, 384, 40
PORTABLE = {"x264-params": "cpu-independent=1"}


def bicubic(low, scale=4):
    return resize_bicubic(low, low.shape[0] * scale, low.shape[1] * scale)


def small(image, scale=4):
    return cv2.resize(image, None, fx=1 / scale, fy=1 / scale, interpolation=cv2.INTER_AREA)


def mean_error(result, reference):
    return np.abs(result.astype(int) - reference).mean()


def text():
    page = np.full((256, 384, 3), 235, np.uint8)
    for line in range(8):
        height = 0.5 + 0.08 * line
        cv2.putText(page, "The quick brown fox", (8, 28 + 30 * line), 0, height, (20, 20, 30), 1, cv2.LINE_AA)
    return page


def line_art():
    page = np.full((256, 256, 3), 255, np.uint8)
    for angle in np.arange(24) * np.pi / 12:
        end = (int(128 + 300 * np.cos(angle)), int(128 + 300 * np.sin(angle)))
        cv2.line(page, (128, 128), end, (0, 0, 0), 2, cv2.LINE_AA)
    for radius in range(20, 120, 20):
        cv2.circle(page, (128, 128), radius, (30, 30, 180), 2, cv2.LINE_AA)
    return page


def ramp():
    return np.repeat(np.tile(np.linspace(0, 255, 384).round().astype(np.uint8), (128, 1))[..., None], 3, axis=2)


def scene():
    """Smooth shading, soft and hard edges, and fine texture, as in a photograph."""
    rng = np.random.default_rng(3)
    y, x = np.mgrid[:256, :256]
    page = 90 + 60 * np.sin(x / 40)[..., None] * np.cos(y / 55)[..., None] * np.array([1, 0.8, 0.6])
    page[(x - 90) ** 2 + (y - 100) ** 2 < 50**2] += 60
    page[150:220, 140:230] *= 0.4
    texture = cv2.GaussianBlur(rng.normal(0, 1, (256, 256)), (0, 0), 1.5)
    page[:, 180:] += 60 * texture[:, 180:, None]
    return np.clip(np.rint(page), 0, 255).astype(np.uint8)


def face():
    """A portrait's eyes, nose and hair, (360, 256, 3)."""
    return cv2.imread(str(PICTURES / "face.png"), cv2.IMREAD_COLOR_RGB)


def dark():
    return (scene() * 0.06).astype(np.uint8)


def street(moved_px=0.0):
    """A street of houses under a sky: shading, straight and round edges, texture, all moved to the right."""
    y, x = np.mgrid[:HEIGHT, :WIDTH].astype(np.float64)
    x = x - moved_px
    page = np.stack([120 + 0.3 * y, 140 + 0.2 * y, 190 - 0.1 * y], -1)
    front = (y > 70) & (np.floor(x / 64) % 2 == 0)
    page[front] = np.stack([150 + 0 * y, 90 + 0.1 * y, 70 + 0 * y], -1)[front]
    windows = front & (x % 16 > 5) & (y % 24 > 9)
    page[windows] = (40, 50, 70)
    page[(x - 96) ** 2 + (y - 40) ** 2 < 26**2] = (240, 220, 130)
    page[y > 210] *= 0.6
    page += 10 * np.sin(x / 2.3 + y / 3.1)[..., None] * (y > 210)[..., None]
    return np.clip(np.rint(page), 0, 255).astype(np.uint8)


def coded(frames, crf):
    """The last of frames (H, W, 3) after libx264 at a low bit rate."""
    stored = io.BytesIO()
    with av.open(stored, "w", format="matroska") as container:
        stream = container.add_stream(
            "libx264", rate=25, options={"crf": str(crf), "preset": "veryfast", "threads": "1", **PORTABLE}
        )
        stream.codec_context.height, stream.codec_context.width, stream.codec_context.pix_fmt = (
            *frames[0].shape[:2],
            "yuv420p",
        )
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "rgb24")))
        container.mux(stream.encode(None))
    stored.seek(0)
    with av.open(stored) as container:
        return [frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)][-1]


@cache
def blocks(scale):
    truths = [street(4 * index) for index in range(4)]
    return truths[-1], coded([small(truth, scale) for truth in truths], 40)


@cache
def combs(scale):
    """Two fields of a moving picture in one frame, not deinterlaced."""
    first, second = street(), street(16)
    low = small(first, scale)
    low[1::2] = small(second, scale)[1::2]
    return first, low


@cache
def grain(scale):
    rng = np.random.default_rng(5)
    low = (
        small(street(), scale)
        + cv2.GaussianBlur(rng.normal(0, 14, (HEIGHT // scale, WIDTH // scale)), (0, 0), 0.6)[..., None]
    )
    return street(), np.clip(np.rint(low), 0, 255).astype(np.uint8)


@cache
def subtitles(scale):
    page = street()
    for colour, thickness in (((0, 0, 0), 5), ((255, 255, 255), 2)):
        cv2.putText(
            page, "and then she said:", (30, 230), cv2.FONT_HERSHEY_SIMPLEX, 1.1, colour, thickness, cv2.LINE_AA
        )
    return page, coded([small(page, scale)] * 3, 26)


@cache
def screen(scale):
    """Windows with thin frames and letters on flat areas, as a recorded desktop."""
    page = np.full((HEIGHT, WIDTH, 3), 228, np.uint8)
    for left, top in ((12, 12), (120, 60), (220, 28)):
        cv2.rectangle(page, (left, top), (left + 150, top + 160), (250, 250, 250), -1)
        cv2.rectangle(page, (left, top), (left + 150, top + 160), (90, 90, 90), 2)
        cv2.rectangle(page, (left, top), (left + 150, top + 20), (60, 110, 200), -1)
        for line in range(4):
            place = (left + 8, top + 50 + 30 * line)
            cv2.putText(page, "File Edit", place, cv2.FONT_HERSHEY_SIMPLEX, 0.8, (20, 20, 20), 2, cv2.LINE_AA)
    return page, coded([small(page, scale)] * 3, 28)


@cache
def letterbox(scale):
    page = street()
    page[:BAR_PX], page[-BAR_PX:] = 0, 0
    return page, coded([small(page, scale)] * 3, 28)
