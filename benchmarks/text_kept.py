"""Measure how much text survives: ten pages of text, made small and enlarged again, read by PP-OCR.

python -m benchmarks.text_kept [--model lite lite-faithful ...] [--count 10] [--filmed hand]

The pages are those of the set "text" of `benchmarks.bars`: lines of 12 px and more, made small by four by area,
and stored as JPEG of quality 80. Prints one JSON line for each method: text, the mean over the pages of the share of
characters that are still read (as `osediff-video eval --text`); exact, the share of lines that are read without a
fault; characters, how many there are. bicubic is the plain enlargement, truth the page itself. Needs
pip install '.[ocr]'.

--filmed: each page is twelve frames of H.264 at CRF 22 instead, filmed by hand or from a tripod, and the last is read.

`lite` reads no prompt, so that --prompt-mode tags+text cannot help it: what is read is its work on strokes.
"""

import argparse
import json
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from benchmarks import neighbours
from benchmarks.bars import machine
from benchmarks.support.bar_sets import SETS, Sample
from benchmarks.support.drawn_pages import text_page
from benchmarks.support.methods import PEER, bicubic, peer, peers_installed, stamp_of
from image_core.images import ImageArray
from image_core.prompts.written import Line, Reader, load_reader
from osediff_video.metrics.text import text_kept


def exact_lines(reader: Reader, lines: Sequence[Line], image: ImageArray) -> float:
    """Return the share of lines that are read in an image without a fault, spaces left out."""
    pairs = [(line.text, reader.recognised(image, line.box)) for line in lines]
    return float(np.mean(["".join(a.split()) == "".join(b.split()) for a, b in pairs]))


def measure(method: neighbours.Method | None, samples: Sequence[Sample], reader: Reader) -> dict[str, float]:
    """Return the scores of one method; None is the truth itself."""
    score, rows, characters = text_kept(reader), [], 0
    for sample in samples:
        truth = sample.truths[-1]
        result, lines = truth if method is None else method(sample.lows)[-1], reader.lines(truth)
        characters += sum(len("".join(line.text.split())) for line in lines)
        rows.append((score(result, truth), exact_lines(reader, lines, result)))
    text, exact = np.mean(rows, axis=0)
    return {"text": round(float(text), 3), "exact": round(float(exact), 3), "characters": characters}


def filmed_page(number: int, still: bool) -> Sample:
    truths = neighbours.filmed(text_page(number, neighbours.WIDTH + 64), still, seed=number)
    return Sample(f"page {number}", lows=list(neighbours.made_small(truths, "crf 22")), truths=list(truths))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--model", nargs="+", default=["lite", "lite-faithful"])
    parser.add_argument("--count", type=int, default=10)
    parser.add_argument("--data", type=Path, help=f"see benchmarks/README.md; adds {PEER}, and allows best")
    parser.add_argument("--filmed", choices=["hand", "tripod"])
    parser.add_argument("--only-models", action="store_true", help="skip bicubic, the peer and the ground truth")
    arguments = parser.parse_args()
    samples, reader = list(SETS["text"](Path(), arguments.count)), load_reader()
    if arguments.filmed:
        samples = [filmed_page(number, arguments.filmed == "tripod") for number in range(arguments.count)]
    peers = {PEER: peer(arguments.data)} if arguments.data else {}
    methods: dict[str, neighbours.Method | None] = {
        name: neighbours.one_by_one(method) for name, method in {"bicubic": bicubic, **peers}.items()
    }
    with peers_installed(arguments.data):
        methods |= {name: neighbours.whole(name, fuse=True) for name in arguments.model}
    for name, method in (methods | {"truth": None}).items():
        if arguments.only_models and name not in arguments.model:
            continue
        found = {"filmed": arguments.filmed, **measure(method, samples, reader), **machine()}
        print(json.dumps({"method": name, "samples": len(samples), **found, **stamp_of(name, "video")}), flush=True)


if __name__ == "__main__":
    main()
