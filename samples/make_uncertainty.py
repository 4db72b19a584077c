"""Make docs/pictures/uncertainty/sample_overlay.png from a part of samples/clip.mp4.

Run from the project's root: python samples/make_uncertainty.py
"""

import subprocess
import sys
import tempfile
from itertools import islice
from pathlib import Path

import av
from PIL import Image

FOLDER = Path(__file__).parent
FRAME, BOX = 10, (20, 20, 180, 110)  # left, top, right, bottom


def main() -> None:
    with av.open(str(FOLDER / "clip.mp4")) as container, tempfile.TemporaryDirectory() as folder:
        next(islice(container.decode(video=0), FRAME, None)).to_image().crop(BOX).save(low := Path(folder, "low.png"))
        words = ["image", low, "--model", "lite", "--uncertainty", Path(folder, "sample.png")]
        subprocess.run([sys.executable, "-m", "cli", *words], check=True)
        with Image.open(Path(folder, "sample_overlay.png")) as overlay:
            overlay.quantize(256).save(FOLDER.parent / "docs/pictures/uncertainty/sample_overlay.png", optimize=True)


if __name__ == "__main__":
    main()
