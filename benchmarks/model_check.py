"""Show how far working and broken models lie from the limits of `models verify --run`.

The limits were chosen with the models and pictures here, and the first six seeds.
"""

import argparse
import json
import sys
import tempfile
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

import av
import numpy as np
import torch
from PIL import Image
from safetensors.torch import save_file
from spandrel.architectures.Compact import Compact
from spandrel.architectures.ESRGAN import ESRGAN
from spandrel.architectures.SPAN import SPAN

from benchmarks.support.methods import peers_installed
from image_core.images import ImageArray, resize_bicubic
from image_core.models.catalogue import usable_names
from osediff_video.workflow.models.measures import list_problems, measure_result
from osediff_video.workflow.models.trial import check_model

Row = tuple[str, str, dict[str, float], list[str]]
"""The group, the name, the measures and the problems."""

PUBLISHED_PARTS = ("HR", "LR", "official_osediff")
RECORDED_FRAMES = 5


def check_models(group: str, names: list[str]) -> Iterator[Row]:
    for name in names:
        check = check_model(name)
        yield group, Path(name).name, check.measures, check.problems


def check_images(group: str, name: str, original: ImageArray, source: ImageArray, result: ImageArray) -> Row:
    measures = measure_result(original, source, result)
    return group, name, measures, list_problems(measures, len(original) / len(source))


def check_published(folder: Path) -> Iterator[Row]:
    for path in sorted((folder / "HR").iterdir()):
        images = (np.array(Image.open(folder / part / path.name).convert("RGB")) for part in PUBLISHED_PARTS)
        yield check_images("published", path.stem, *images)


def check_recorded(folder: Path) -> Iterator[Row]:
    """Check the first frames of a generative model. Its input is stored at the size of its output."""
    clips = [read_frames(folder / f"{part}.mp4") for part in ("gt", "input", "model")]
    for number, (original, source, result) in enumerate(zip(*clips, strict=True)):
        small = resize_bicubic(source, original.shape[0] // 4, original.shape[1] // 4)
        yield check_images("recorded", f"{folder.name} {number}", original, small, result)


def read_frames(path: Path) -> list[ImageArray]:
    with av.open(path) as video:
        return [np.array(frame.to_image()) for frame in islice(video.decode(video=0), RECORDED_FRAMES)]


def write_random_models(folder: Path, seeds: int) -> Iterator[str]:
    for seed in range(seeds):
        for scale in (1, 2, 4):
            torch.manual_seed(seed)
            networks = {
                "compact": Compact(num_feat=32, num_conv=8, upscale=scale),
                "shallow-compact": Compact(num_feat=16, num_conv=2, upscale=scale),
                "span": SPAN(num_in_ch=3, num_out_ch=3, feature_channels=16, upscale=scale),
                "esrgan": ESRGAN(num_filters=16, num_blocks=1, scale=scale),
            }
            for name, network in networks.items():
                path = folder / f"{name}-x{scale}-{seed}.safetensors"
                save_file(network.state_dict(), path)
                yield str(path)


def check_all(data: Path, seeds: int) -> Iterator[Row]:
    with peers_installed(data):
        yield from check_models("installed", usable_names())
    yield from check_models("peers", [str(path) for path in sorted((data / "peers").glob("[12]x*"))])
    yield from check_published(data / "bench" / "RealSR20")
    for path in sorted((data / "recorded").glob("*/gt.mp4")):
        yield from check_recorded(path.parent)
    with tempfile.TemporaryDirectory() as folder:
        yield from check_models("random", list(write_random_models(Path(folder), seeds)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--seeds", type=int, default=10, help="random models of each architecture and scale")
    arguments = parser.parse_args()
    for group, name, measures, problems in check_all(arguments.data, arguments.seeds):
        sys.stdout.write(json.dumps({"group": group, "name": name, "passed": not problems, **measures}) + "\n")


if __name__ == "__main__":
    main()
