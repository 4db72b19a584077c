"""Compare saved frames blind, between key frames. The folders are those of `benchmarks.temporal_filter --save`.

make: for each clip and each of some frames, a sheet with a random crop: the source, then the candidates as A, B, C,
shuffled. The order goes to KEY, which the reader must not see.
count: wins, ties and losses of each pair. Verdicts are written as for `benchmarks.blind_counts`.
"""

import argparse
import json
import random
from itertools import combinations
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw, ImageFont

from benchmarks.blind_counts import read_ranks
from image_core.images import ImageArray

SHOWN_FRAMES = (10, 12, 13, 19, 20, 22)
CROP_PX = 208
ZOOM = 2


def draw_sheet(panels: dict[str, ImageArray]) -> Image.Image:
    height, width = (ZOOM * side for side in panels["source"].shape[:2])
    columns = -(-len(panels) // 2)
    page = Image.new("RGB", (columns * (width + 4) - 4, 2 * height + 4), "white")
    for number, (label, crop) in enumerate(panels.items()):
        panel = Image.fromarray(crop).resize((width, height), Image.Resampling.BICUBIC)
        ImageDraw.Draw(panel).text((6, height - 28), label, "yellow", ImageFont.load_default(22), stroke_width=1)
        row, column = divmod(number, columns)
        page.paste(panel, (column * (width + 4), row * (height + 4)))
    return page


def make_sheets(sheets: Path, source: Path, candidates: list[Path], each: int) -> dict[str, dict[str, str]]:
    """Write the sheets, and return the key."""
    key = {}
    sheets.mkdir(parents=True, exist_ok=True)
    for clip in sorted(source.glob("*.npy")):
        count, *size, _ = np.load(clip, "r").shape
        usable = [index for index in SHOWN_FRAMES if index < count - 1]
        for index in random.sample(usable, min(each, len(usable))):
            top, left = (random.randint(0, max(0, side - CROP_PX)) for side in size)
            order = dict(zip("ABCDE", random.sample(candidates, len(candidates)), strict=False))
            crop = np.s_[index, top : top + CROP_PX, left : left + CROP_PX]
            panels = {
                label: np.load(folder / clip.name, "r")[crop] for label, folder in ({"source": source} | order).items()
            }
            name = f"{clip.stem}_{index}"
            draw_sheet(panels).save(sheets / f"{name}.png")
            key[name] = {label: "/".join(folder.parts[-2:]) for label, folder in order.items()}
    return key


def count_pairs(sheets: list[dict[str, int]]) -> dict[str, list[int]]:
    counts = {}
    for first, second in combinations(sorted(sheets[0]), 2):
        signs = [int(np.sign(ranks[second] - ranks[first])) for ranks in sheets]
        counts[f"{first} against {second}"] = [signs.count(sign) for sign in (1, 0, -1)]
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    make = commands.add_parser("make")
    for name in ("key", "sheets", "source"):
        make.add_argument(name, type=Path)
    make.add_argument("candidates", type=Path, nargs="+")
    make.add_argument("--each", type=int, default=4, help="sheets for each clip")
    count = commands.add_parser("count")
    count.add_argument("key", type=Path)
    count.add_argument("verdicts", type=Path, nargs="+", help="one file for each reader")
    arguments = parser.parse_args()
    if arguments.command == "make":
        key = make_sheets(arguments.sheets, arguments.source, arguments.candidates, arguments.each)
        arguments.key.write_text(json.dumps(key, indent=1), encoding="utf-8")
        return
    key = json.loads(arguments.key.read_text(encoding="utf-8"))
    for verdicts in arguments.verdicts:
        print(json.dumps({"reader": verdicts.stem, **count_pairs(read_ranks(verdicts, key))}))


if __name__ == "__main__":
    main()
