"""Make the gallery's pictures of the method from a finished `osediff-video train demo`.

python -m docs.make_gallery.demo runs/demo, from the project's root
"""

import argparse
from pathlib import Path

from PIL import Image

from docs.make_gallery.comparisons import locate_picture
from docs.make_gallery.panels import join_panels, read_frames, save_animation
from train.demo.drawings import TAGS
from train.demo.figures import CELL_PX, GAP_PX, HEADER_PX
from train.demo.results import VIDEOS
from train.demo.video import FPS, SIDE_PX, WARMUP_FRAMES

COLUMNS = {"Source (bicubic)": 0, "Without VSD": 1, "With VSD": 3, "Ground truth": 4}
ROW = 4
"""Of the demo's comparison."""

MODES = {"Without the blend": "--temporal off", "With the latent blend": "--temporal latent"}
PAN = TAGS.index("digits")


def save_vsd_picture(folder: Path) -> None:
    pitch = CELL_PX + GAP_PX
    top = HEADER_PX + ROW * pitch
    with Image.open(folder / "comparison.png") as sheet:
        lefts = (GAP_PX + column * pitch for column in COLUMNS.values())
        panels = [sheet.crop((left, top, left + CELL_PX, top + CELL_PX)) for left in lefts]
    join_panels(panels, list(COLUMNS)).save(locate_picture("vsd"), lossless=True)


def save_blend_picture(folder: Path) -> None:
    clips = [read_frames(folder / VIDEOS[mode])[WARMUP_FRAMES:] for mode in MODES.values()]
    box = PAN * SIDE_PX, 0, (PAN + 1) * SIDE_PX, SIDE_PX
    sheets = []
    for frames in zip(*clips, strict=True):
        panels = [frame.crop(box).resize((2 * SIDE_PX, 2 * SIDE_PX), Image.Resampling.LANCZOS) for frame in frames]
        sheets.append(join_panels(panels, list(MODES)))
    save_animation(sheets, FPS, locate_picture("blend"), keyframes_only=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="of the demo")
    folder = parser.parse_args().folder
    save_vsd_picture(folder)
    save_blend_picture(folder)


if __name__ == "__main__":
    main()
