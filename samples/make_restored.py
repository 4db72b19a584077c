"""Make samples/restored.png: a clip as it was found, at x4 with Lanczos, the default and best.

python -m samples.make_restored CLIP, from the project's root, with the clip that samples/README.md names;
best must be installed
"""

import sys
import tempfile
from fractions import Fraction
from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks.bar_sheets import labelled
from benchmarks.encoded_clips import decoded, scaled
from osediff_video import Encoding, VideoOptions, upscale

SHOWN, CROP, END_S = 10, np.s_[60:500, 620:1020], Fraction(2, 5)


def main(clip: Path) -> None:
    source = decoded(clip)[SHOWN]
    frames = {"Lanczos": scaled([source], 4 * source.width, 4 * source.height, "lanczos")[0]}
    with tempfile.TemporaryDirectory() as folder:
        for label, model in (("default", "auto"), ("best", "best")):
            target, video = Path(folder, f"{model}.mkv"), VideoOptions(end_s=END_S)
            upscale(clip, target, model=model, video=video, encoding=Encoding("ffv1"), report=print)
            frames[label] = decoded(target)[SHOWN]
    panels = [labelled(frame.to_ndarray(format="rgb24")[CROP], name) for name, frame in frames.items()]
    Image.fromarray(np.concatenate(panels, axis=1)).save(Path(__file__).with_name("restored.png"), optimize=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
