"""Make samples/x2.png: Lanczos, lite-x2 and the original, at 200 %.

python -m samples.make_small_factor CLIP, from the project's root, with the clip that samples/README.md names
"""

import sys
import tempfile
from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks.bar_sheets import labelled
from benchmarks.encoded_clips import CASES, HEIGHT, WIDTH, decoded, ground_truth, scaled, write_reduced
from benchmarks.small_factors import ours

SHOWN, CROP = 12, np.s_[150:290, 240:410]


def main(clip: Path) -> None:
    truth = ground_truth(clip)
    with tempfile.TemporaryDirectory() as folder:
        write_reduced(truth, CASES["x2 H.264 CRF 23"], low := Path(folder, "low.mkv"))
        videos = {"Lanczos": scaled(decoded(low), WIDTH, HEIGHT, "lanczos"), "lite-x2": ours("lite-x2")(low)}
    panels = [
        labelled(frames[SHOWN].to_ndarray(format="rgb24")[CROP].repeat(2, 0).repeat(2, 1), name)
        for name, frames in (videos | {"original": truth}).items()
    ]
    Image.fromarray(np.concatenate(panels, axis=1)).save(Path(__file__).with_name("x2.png"), optimize=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
