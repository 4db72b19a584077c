"""Measure the detector of scene changes on real clips.

Prints the cuts found in each clip, then the share of joins between clips that it finds, and its CPU time.
The constants were chosen on the same footage.
"""

import argparse
import json
import time
from collections.abc import Callable, Iterable
from itertools import islice
from pathlib import Path

import av
import numpy as np

from osediff_video.shots.cuts import mark_cuts
from osediff_video.types import Frame


def fade_to_grey(images: np.ndarray) -> np.ndarray:
    grey = 100 + 0.35 * images.mean(3, keepdims=True)
    return np.random.default_rng(0).normal(grey, 4).astype(np.uint8).repeat(3, 3)


LOOKS: dict[str, Callable[[np.ndarray], np.ndarray]] = {
    "colour": np.asarray,
    "faded grey": fade_to_grey,
    "faded grey in a border": lambda images: np.pad(fade_to_grey(images), ((0, 0), (40, 40), (60, 60), (0, 0))),
}


def list_cuts(images: Iterable[np.ndarray]) -> list[int]:
    return [number for number, frame in enumerate(mark_cuts(map(Frame, images))) if number and frame.cut]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clips", type=Path, nargs="+")
    excerpts = []
    times_ms = []
    for number, path in enumerate(sorted(parser.parse_args().clips, key=lambda path: path.name)):
        with av.open(path) as container:
            frames = islice(container.decode(video=0), 500)
            images = [frame.to_ndarray(width=320, height=200, format="rgb24") for frame in frames]
        began = time.process_time()
        if cuts := list_cuts(images):
            print(json.dumps({path.stem: cuts}), flush=True)
        times_ms.append(1000 * (time.process_time() - began) / len(images))
        if number % 2 and len(images) >= 26:
            excerpts.append(images[20:26])
    for name, look in LOOKS.items():
        joins = (look(np.array(one + excerpts[number - 9])) for number, one in enumerate(excerpts))
        print(json.dumps({name: sum(list_cuts(join) == [6] for join in joins), "of": len(excerpts)}))
    print(json.dumps({"median ms a frame": round(np.median(times_ms), 2)}))


if __name__ == "__main__":
    main()
