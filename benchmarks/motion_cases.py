"""Measure frame interpolation on balls, overlays, fences, cuts, loops and grain: one JSON line a case.

given: the files of a folder of cases. drawn: such things drawn over pans of other footage, and compressed.
Run this file with another checkout in PYTHONPATH to measure that.
"""

import argparse
import json
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from itertools import pairwise
from pathlib import Path

import av
import cv2
import numpy as np

from osediff_video import Encoding, VideoOptions, upscale

Video = np.ndarray
HEIGHT, WIDTH = 216, 384
BACKGROUNDS = "old/shaky_street.mp4", "clips/sam2_01_dog.mp4", "old/shaky_fountain.mp4"


def read_video(path: Path) -> Video:
    with av.open(path) as container:
        return np.array([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)], np.float32)


def interpolate(source: Path, rate: str) -> Video:
    with tempfile.TemporaryDirectory() as folder:
        target, video = Path(folder, "out.mkv"), VideoOptions(interpolate=rate)
        encoding = Encoding("ffv1" if "grain" in source.name else None)
        return read_video(upscale(source, target, model="none", scale=1, video=video, encoding=encoding).target)


def measure_steps(video: Video) -> np.ndarray:
    return np.sqrt(np.square(np.diff(video, axis=0)).mean((1, 2, 3)))


def measure_given(cases: Path) -> Iterator[tuple[str, object]]:
    def run(name: str, rate: str) -> tuple[Video, Video]:
        return read_video(cases / name), interpolate(cases / name, rate)

    source, made = (((one.min(3) > 180) & (np.ptp(one, axis=3) < 30)).sum((1, 2)) for one in run("fast_ball.mp4", "60"))
    yield "ball: least and median area", np.quantile(made[:19] / np.median(source[:8]), (0, 0.5))
    source, made = run("jump_cut.mp4", "2x")
    shares = measure_steps(made)[:-1].reshape(-1, 2).min(1) / measure_steps(source)
    yield "jump cut: distance at the cuts, and median", [shares[7], shares[15], np.median(shares)]
    source, made = run("hud.mp4", "60")
    is_text = (source[..., :2].min(3) - source[..., 2] > 110).all(0)
    wrong = np.min([(abs(made - one)[:, is_text].max(2) > 50).mean(1) for one in source], 0)
    yield "overlay: % wrong, worst frame", 100 * wrong.max()
    source, made = (one[:, 70:160] @ (0.299, 0.587, 0.114) for one in run("fence.mp4", "2x"))
    yield "fence: dB", 10 * np.log10(255**2 / np.square(made[1:-1:2, :, 24:-24] - source[:-1, :, 27:-21]).mean())
    made = run("dropped_frames.mp4", "60")[1].mean(3)
    yield (
        "dropped frames: least and largest step",
        np.quantile([abs(cv2.phaseCorrelate(*pair)[0][0]) for pair in pairwise(made[:-1])], (0, 1)),
    )
    made = run("looping.gif", "4x")[1]
    steps = abs(made - np.roll(made, 1, 0)).mean((1, 2, 3))
    yield "loop: least and largest step", np.quantile(steps / np.median(steps), (0, 1))
    sky = run("grainy_film.mp4", "60")[1][:-3, 8:-8, 110:-8].mean(3)
    grain = abs(np.diff(np.diff(sky, axis=1), axis=2)).mean((1, 2))
    yield "grain: weakest and strongest frame", np.quantile(grain / grain[::5].mean(), (0, 1))


def draw_ball(mask: np.ndarray, step: int, radius: int, speed: int) -> None:
    cv2.circle(mask, (30 + speed * step, 60 + speed * step // 3), radius, 255, -1, cv2.LINE_AA)


def draw_bird(mask: np.ndarray, step: int) -> None:
    wings = np.array([[-9, -(beat := round(8 * np.sin(step)))], [0, 0], [9, -beat]]) + np.array([60 + 9 * step, 70])
    cv2.polylines(mask, [wings], False, 255, 3, cv2.LINE_AA)


def draw_wiper(mask: np.ndarray, step: int) -> None:
    tip = 192 + round(170 * np.cos(1 + step / 9)), 210 - round(170 * np.sin(1 + step / 9))
    cv2.line(mask, (192, 210), tip, 255, 3, cv2.LINE_AA)


def draw_text(mask: np.ndarray, _: int, size: float) -> None:
    cv2.putText(mask, "LAP 3/12  1:07.45", (40, 120), cv2.FONT_HERSHEY_SIMPLEX, size, 255, 2, cv2.LINE_AA)


def draw_fence(mask: np.ndarray, step: int, period: int, speed: int) -> None:
    mask[60:200, (np.arange(WIDTH) + speed * step) % period < period // 3] = 255


DRAWN: dict[str, tuple[Callable[[np.ndarray, int], None], tuple[int, int, int], int]] = {
    "red ball, 8 px at 30 px": (partial(draw_ball, radius=4, speed=10), (220, 30, 30), 1),
    "black ball, 14 px at 60 px": (partial(draw_ball, radius=7, speed=20), (10, 10, 10), 2),
    "white ball, 6 px at 12 px": (partial(draw_ball, radius=3, speed=4), (250, 250, 250), 0),
    "ball, 10 px at 105 px": (partial(draw_ball, radius=5, speed=35), (250, 240, 20), 1),
    "bird": (draw_bird, (10, 10, 40), 1),
    "wiper": (draw_wiper, (5, 5, 5), 1),
    "green text, pan of 18 px": (partial(draw_text, size=0.5), (0, 255, 0), 6),
    "red text, pan of 9 px": (partial(draw_text, size=0.8), (255, 0, 0), 3),
    "white text, pan of 24 px": (partial(draw_text, size=0.6), (255, 255, 255), 8),
    "fence of 8 px, pan of 6 px": (partial(draw_fence, period=8, speed=2), (240, 240, 240), 2),
    "fence of 14 px, pan of 12 px": (partial(draw_fence, period=14, speed=4), (20, 20, 20), 4),
    "fence of 20 px, 18 px in a pan of 15": (partial(draw_fence, period=20, speed=6), (230, 230, 200), 5),
}
"""What is drawn, its colour, and the pan in pixels for each new frame."""


def make_drawn(data: Path, number: int) -> tuple[Video, Video, Video]:
    """Return the backgrounds, the true frames, and those interpolated from every third."""
    draw, colour, pan = list(DRAWN.values())[number]
    with av.open(data / "video" / BACKGROUNDS[number % 3]) as container:
        wide = next(container.decode(video=0)).to_ndarray(width=480, height=270, format="rgb24")
    plain = np.array([wide[:HEIGHT, pan * step :][:, :WIDTH] for step in range(10)], np.float32)
    masks = np.zeros(plain.shape[:3], np.uint8)
    for step, mask in enumerate(masks):
        draw(mask, step)
    truth = plain + masks[..., None] / 255 * (colour - plain)
    with tempfile.TemporaryDirectory() as folder:
        with av.open(source := Path(folder, "in.mp4"), "w") as container:
            stream = container.add_stream("libx264", 25, {"crf": "18"}, width=WIDTH, height=HEIGHT)
            for frame in [*map(av.VideoFrame.from_ndarray, truth[::3].astype(np.uint8)), None]:
                container.mux(stream.encode(frame))
        return plain, truth, interpolate(source, "3x")[:10]


def measure_drawn(data: Path) -> Iterator[tuple[str, object]]:
    """Yield the least share of each thing that shows anywhere, and in its true place, against the source frames."""
    for number, (name, (_, colour, _)) in enumerate(DRAWN.items()):
        plain, truth, made = make_drawn(data, number)
        contrast = abs(plain - colour).sum(3)
        wanted, found = ((abs(one - colour).sum(3) < contrast / 2) & (contrast > 150) for one in (truth, made))
        shares = [one.sum((1, 2)) / wanted.sum((1, 2)).clip(1) for one in (found, found & wanted)]
        yield name, [np.delete(one, np.s_[::3]).min() / np.median(one[::3]) for one in shares]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=("given", "drawn"))
    parser.add_argument("folder", type=Path, help="of the cases, or of the data")
    given = parser.parse_args()
    for name, values in (measure_given if given.what == "given" else measure_drawn)(given.folder):
        print(json.dumps({name: np.array(values, float).round(2).tolist()}), flush=True)


if __name__ == "__main__":
    main()
