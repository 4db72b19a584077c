"""Make sheets for a blind comparison at x2 or x4 on real clips, which have no ground truth.

Each sheet shows one crop of one frame at 150 %, at x4 its middle at 100 %: Lanczos, then the methods as A, B, C
shuffled anew for each clip. The order goes to KEY, which the reader must not see. Methods are named as in
`benchmarks.restoration`. To save time only the crop is upscaled, with a margin, and with the controls that `auto`
chooses for the whole clip. There is no grain unless a method ends in `+grain`. MODEL@CHECKOUT runs another
version of this project. The peer's grid is removed.
"""

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
from collections import deque
from itertools import islice
from pathlib import Path

import av
import cv2
import numpy as np
from PIL import Image, ImageDraw, ImageFont

from benchmarks.restoration import parse_method
from benchmarks.support.encoded_clips import decoded, scaled
from benchmarks.support.methods import PEER, peer, peers_installed
from image_core.options.controls import Controls
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale
from osediff_video.pipeline.damage import find_damage
from osediff_video.sources.open import open_source
from osediff_video.stages.deinterlace import Deinterlace

WIDTH, HEIGHT, MARGIN, FRAME, LATE_FRAME, ZOOM = 200, 160, 16, 20, 27, 3
CORNERS = {
    "cartoon_monkey_king.mp4": (112, 16),
    "cctv_corridor.mp4": (112, 160),
    "cctv_shop.mp4": (112, 0),
    "film_holland.mp4": (208, 48),
    "home_dog_walk.mp4": (192, 16),
    "home_kitchen.mkv": (128, 0),
    "tv_interlaced_studio.ts": (496, 32),
    "tv_shopping.ts": (160, 80),
    "web_baseball.avi": (16, 16),
    "web_weightlifter.mp4": (0, 48),
}
"""Left and top of each crop, which has a face or lettering in it."""

MORE = (
    "old/film_earthquake_1906.mp4", "old/film_market_street_1906.mp4", "old/film_train_robbery_1903.mp4",
    "old/interlaced_trees.mp4", "old/shaky_fountain.mp4", "old/shaky_street.mp4", "io/androidx_bear-vp9.webm",
    "io/imageio_realshort.mp4", "io/torchcodec_nasa_13013.mp4", "old/shaky_walking_person.mp4",
)  # fmt: skip
"""Further clips for --unseen."""


def find_detail(luma: np.ndarray) -> tuple[int, int]:
    """Return left and top of the crop with most texture."""
    detail = cv2.blur(np.abs(cv2.Laplacian(luma, cv2.CV_32F)).clip(0, 12), (WIDTH, HEIGHT), anchor=(0, 0))
    corners = detail[:-HEIGHT:16, :-WIDTH:16]
    row, column = divmod(int(corners.argmax()), corners.shape[1])
    return 16 * column, 16 * row


def write_crop(clip: Path, path: Path, unseen: bool = False) -> None:
    """Write the 13 deinterlaced frames up to the one after `FRAME` losslessly, cropped with the margin.

    unseen: the most detailed place of `LATE_FRAME` instead.
    """
    frames = deque(islice(open_source(clip, VideoOptions())[0].frames(), (LATE_FRAME if unseen else FRAME) + 2), 13)
    left, top = find_detail(frames[-2].planes.y) if unseen else CORNERS[clip.name]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", 25)
        encoder = stream.codec_context
        encoder.width = WIDTH + 2 * MARGIN
        encoder.height = HEIGHT + 2 * MARGIN
        for frame in Deinterlace().run(iter(frames)):
            parts = [
                np.pad(plane, 2 * MARGIN // step, "edge")[(top + MARGIN) // step :, (left + MARGIN) // step :]
                [: encoder.height // step, : encoder.width // step].reshape(-1, encoder.width)
                for plane, step in ((frame.planes.y, 1), (frame.planes.u, 2), (frame.planes.v, 2))
            ]  # fmt: skip
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.concatenate(parts), "yuv420p")))
        container.mux(stream.encode(None))


def upscale_in_checkout(model: str, checkout: str, clip: Path, crop: Path, scale: int) -> av.VideoFrame:
    def run(*words: str | Path) -> bytes:
        command = [sys.executable, "-m", "cli", *words, "--model", model, "--scale", str(scale), "-o", target]
        return subprocess.check_output(command, cwd=checkout, env=os.environ | {"PYTHONPATH": checkout})

    target = crop.with_name("other.mkv")
    controls = Controls(**json.loads(run("probe", clip.resolve(), "--json"))["damage"]["controls"])
    run("upscale", crop, *f"{controls.flags} --deinterlace off --grain 0 --codec ffv1 --pix-fmt yuv420p".split())
    return decoded(target)[-2]


def upscaled(method: str, clip: Path, crop: Path, data: Path, scale: int, encoded: bool = False) -> av.VideoFrame:
    """Return the shown frame of a crop. encoded: by the default encoder; the size of the file is printed."""
    source, size = decoded(crop)[-2], (scale * (WIDTH + 2 * MARGIN), scale * (HEIGHT + 2 * MARGIN))
    if "@" in method:
        return upscale_in_checkout(*method.partition("@")[::2], clip, crop, scale)
    if method == PEER:
        source = av.VideoFrame.from_ndarray(np.array(peer(data, keep_grid=False)(rgb(source))), "rgb24")
    if method in (PEER, "Lanczos"):
        return scaled([source], *size, "lanczos")[0]
    model = load_upscaler(*parse_method(method.removesuffix("+grain"), scale))
    if model.estimator:
        model = model.for_damage(find_damage(open_source(clip, VideoOptions())[0], model.estimator))
        print(clip.name, method, *(getattr(model.options, name) for name in model.controls))
    encoding = Encoding() if encoded else Encoding("ffv1", pix_fmt="yuv420p")
    video = VideoOptions(deinterlace="off", grain="auto" if method.endswith("+grain") else 0)
    result = upscale(crop, crop.with_name("result.mkv"), model=model, video=video, encoding=encoding, overwrite=True)
    if encoded:
        print(clip.name, method, result.target.stat().st_size, "bytes")
    return decoded(result.target)[-2]


def rgb(frame: av.VideoFrame) -> np.ndarray:
    return scaled([frame], frame.width, frame.height, "bicubic", "gbrp")[0].to_ndarray(format="rgb24")


def measure_grid(frame: av.VideoFrame, period: int) -> float:
    """Return the RMS of the pattern that repeats with every source pixel, in 8-bit code values."""
    grey = rgb(frame).mean(2)
    fine = (grey - cv2.GaussianBlur(grey, (0, 0), 3))[16:-16, 16:-16]
    return float(fine.reshape(len(fine) // period, period, -1, period).mean((0, 2)).std())


def sheet(panels: dict[str, av.VideoFrame]) -> Image.Image:
    width, height = ZOOM * WIDTH, ZOOM * HEIGHT
    page = Image.new("RGB", (2 * width + 4, -(-len(panels) // 2) * (height + 4) - 4), "white")
    for number, (label, frame) in enumerate(panels.items()):
        shown = min(ZOOM, frame.width // (WIDTH + 2 * MARGIN))
        top, left = (frame.height - shown * HEIGHT) // 2, (frame.width - shown * WIDTH) // 2
        inner = rgb(frame)[top:-top, left:-left]
        panel = Image.fromarray(inner).resize((width, height), Image.Resampling.BICUBIC)
        ImageDraw.Draw(panel).text((6, height - 28), label, "yellow", ImageFont.load_default(22), stroke_width=1)
        page.paste(panel, (number % 2 * (width + 4), number // 2 * (height + 4)))
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("sheets", type=Path, help="folder for the sheets")
    parser.add_argument("key", type=Path)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", default=["lite-x2", "lite-x2,off", PEER])
    parser.add_argument("--scale", type=int, choices=(2, 4), default=2)
    parser.add_argument("--clips", nargs="+", choices=[*CORNERS, *MORE])
    parser.add_argument(
        "--unseen",
        action=argparse.BooleanOptionalAction,
        default=True,
        help="a detailed place of a later frame; else the crops for tuning",
    )
    parser.add_argument("--encoded", action="store_true", help="show our results after the default encode")
    arguments, key = parser.parse_args(), {}
    arguments.sheets.mkdir(parents=True, exist_ok=True)
    for name in arguments.clips or [*CORNERS, *MORE * arguments.unseen]:
        clip = arguments.data / "video" / (name if name in MORE else f"real/{name}")
        key[clip.stem] = dict(zip("ABCDE", random.sample(arguments.methods, len(arguments.methods)), strict=False))
        with tempfile.TemporaryDirectory() as folder, peers_installed(arguments.data):
            write_crop(clip, crop := Path(folder, "crop.mkv"), arguments.unseen)
            methods = {"source": "Lanczos", **key[clip.stem]}
            panels = {
                label: upscaled(method, clip, crop, arguments.data, arguments.scale, arguments.encoded)
                for label, method in methods.items()
            }
        print(
            clip.name,
            "grid",
            {methods[label]: round(measure_grid(one, arguments.scale), 2) for label, one in panels.items()},
        )
        sheet(panels).save(arguments.sheets / f"{clip.stem}.png")
        arguments.key.write_text(json.dumps(key, indent=1))


if __name__ == "__main__":
    main()
