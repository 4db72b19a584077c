"""Time start-up and planning in turns with another checkout of this project: a JSON line for each command.

The figures are CPU seconds of whole processes, after a first run that compiles the modules. A ratio below 1 favours
this checkout. Linux only.
"""

import argparse
import json
import statistics
import tempfile
from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks.against_checkout import HERE, measure_command

CLIP = HERE / "samples" / "clip.mp4"


def write_photographs(folder: Path, count: int) -> None:
    """Write JPEG files in landscape and portrait format. Planning reads only their headers."""
    folder.mkdir()
    pixels = np.random.default_rng(0).integers(0, 256, (30, 40, 3), np.uint8)
    landscape = Image.fromarray(pixels).resize((640, 480))
    portrait = landscape.transpose(Image.Transpose.ROTATE_90)
    for number in range(count):
        (landscape if number % 5 else portrait).save(folder / f"IMG_{number:04d}.jpg")


def compare_command(other: Path, words: list[str], turns: int) -> dict[str, float]:
    """Return the median seconds of both checkouts, and the median ratio of a turn."""
    seconds: dict[Path, list[float]] = {HERE: [], other: []}
    for turn in range(turns + 1):
        for checkout in (HERE, other) if turn % 2 else (other, HERE):
            seconds[checkout].append(measure_command(checkout, words)[0])
    ours, theirs = (own[1:] for own in seconds.values())
    ratios = [one / another for one, another in zip(ours, theirs, strict=True)]
    figures = {"ours_s": ours, "other_s": theirs, "ratio": ratios}
    return {name: round(statistics.median(values), 3) for name, values in figures.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--photographs", type=int, default=1000)
    parser.add_argument("--turns", type=int, default=9)
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        write_photographs(Path(folder, "photos"), given.photographs)
        commands = {
            "--help": ["--help"],
            "probe": ["probe", str(CLIP)],
            "restore --dry-run": ["restore", f"{folder}/photos", "-o", f"{folder}/out", "--dry-run"],
        }
        for name, words in commands.items():
            print(json.dumps({"command": name} | compare_command(given.checkout.resolve(), words, given.turns)))


if __name__ == "__main__":
    main()
