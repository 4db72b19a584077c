"""Cut panels from sources and results, label them and save them side by side."""

from collections.abc import Sequence
from pathlib import Path

import av
import numpy as np
from PIL import Image, ImageDraw, ImageFont

from docs.make_gallery.sources import filter_frames

GAP_PX = 4
LABEL_PX = 32
STRIP_FRAMES = 4
PLOT_PX = 72
PLOT_PX_PER_CODE_VALUE = 2
BACKGROUND = "#1e1f22"
MAX_BYTES = 1_000_000
QUALITIES = range(95, 70, -5)
"""Of animations. Lower ones would remove noise that the program left."""


def read_frames(path: Path) -> list[Image.Image]:
    """Return all frames of a video, or the one of a photograph, in RGB."""
    if path.suffix in (".jpg", ".png"):
        with Image.open(path) as image:
            return [image.convert("RGB")]
    with av.open(str(path)) as container:
        # the default conversion repeats chroma samples, which would add blocks to the source
        frames = filter_frames(
            container.decode(video=0), "scale=flags=lanczos+accurate_rnd+full_chroma_int,format=rgb24"
        )
    return [frame.to_image() for frame in frames]


def join_panels(panels: Sequence[Image.Image], labels: Sequence[str]) -> Image.Image:
    """Return panels of one size in a row, each below its label."""
    width, height = panels[0].size
    step = width + GAP_PX
    sheet = Image.new("RGB", (step * len(panels) - GAP_PX, LABEL_PX + height), BACKGROUND)
    draw = ImageDraw.Draw(sheet)
    font = ImageFont.load_default(16)
    for number, (panel, label) in enumerate(zip(panels, labels, strict=True)):
        sheet.paste(panel, (number * step, LABEL_PX))
        draw.text((number * step + width // 2, LABEL_PX // 2), label, "white", font, anchor="mm")
    return sheet


def add_strip(panel: Image.Image, frames: Sequence[Image.Image]) -> Image.Image:
    """Return a panel with a row of small, numbered frames below it."""
    width = (panel.width + GAP_PX) // len(frames) - GAP_PX
    size = (width, frames[0].height * width // frames[0].width)
    small = [frame.resize(size, Image.Resampling.LANCZOS) for frame in frames]
    strip = join_panels(small, [f"frame {number + 1}" for number in range(len(frames))])
    return stack_panels(panel, strip)


def add_brightness_plot(panels: Sequence[Image.Image]) -> list[Image.Image]:
    """Return consecutive panels, each above a plot of the mean brightness of all, in which its own is marked."""
    width = panels[0].width
    means = np.array([np.mean(panel.convert("L")) for panel in panels])
    columns = np.linspace(LABEL_PX, width - LABEL_PX, len(panels))
    rows = PLOT_PX / 2 - PLOT_PX_PER_CODE_VALUE * (means - means.mean())
    points = list(zip(columns, rows, strict=True))
    results = []
    for panel, point in zip(panels, points, strict=True):
        plot = Image.new("RGB", (width, PLOT_PX), BACKGROUND)
        draw = ImageDraw.Draw(plot)
        draw.line(points, "white", 2)
        draw.circle(point, 4, "white")
        results.append(stack_panels(panel, join_panels([plot], ["brightness of each frame"])))
    return results


def stack_panels(upper: Image.Image, lower: Image.Image) -> Image.Image:
    joined = Image.new("RGB", (upper.width, upper.height + lower.height), BACKGROUND)
    joined.paste(upper)
    joined.paste(lower, (0, upper.height))
    return joined


def save_animation(sheets: Sequence[Image.Image], fps: int, path: Path, keyframes_only: bool) -> None:
    """Save a looping WebP of the highest quality that fits."""
    first, *others = sheets
    options = {"duration": round(1000 / fps), "kmax": 1 if keyframes_only else 0}
    for quality in QUALITIES:
        first.save(path, save_all=True, append_images=others, quality=quality, **options)
        if path.stat().st_size < MAX_BYTES:
            return
    raise SystemExit(f"{path.name} is too large; show fewer frames or a smaller crop")
