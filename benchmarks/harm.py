"""Measure where a model is worse than Lanczos, on footage that misleads the automatic controls: one JSON line a model.

Real clips and pans over photographs get seeded focus pulls, motion blur, transitions between unlike sources, blurred
backgrounds, insets, overlays, dither, resized combs and doubled lines. Each stretch of a scene, such as the frames
after a dissolve, is scored by its luma PSNR against that of Lanczos; so is each block of 32 x 32 pixels and 4 frames.
A scene counts by its worst stretch. No grain is added.
"""

import argparse
import json
import sys
import tempfile
from collections.abc import Callable, Iterable, Sequence
from itertools import product
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from benchmarks.restoration import ours, stamp_of
from benchmarks.small_factors import Frames, mean_and_median
from benchmarks.support.encoded_clips import decoded, scaled
from benchmarks.support.harm_scenes import HEIGHT, KINDS, WIDTH, Scene, compose_scene, list_material, write_source
from benchmarks.support.methods import peers_installed

BLOCK_PX = 32
BLOCK_FRAMES = 4
BLOCK_LOSS_DB = 2

ERROR_FLOOR = 1.0
"""Is added to every mean squared error, in code values: nobody sees a block fall from 55 dB to 52."""


class Harm(NamedTuple):
    """Hold the gain of a scene's worst stretch over Lanczos, and the share of its blocks that lose 2 dB."""

    gain_db: float
    lost_blocks: float


def square_errors(frames: Frames, scene: Scene) -> NDArray[np.float32]:
    luma = np.stack([frame.to_ndarray()[:HEIGHT] for frame in frames])
    return np.square(luma.astype(np.float32) - scene.truth[:, :HEIGHT]) + ERROR_FLOOR


def average_blocks(errors: NDArray[np.float32]) -> NDArray[np.float32]:
    return errors.reshape(-1, BLOCK_FRAMES, HEIGHT // BLOCK_PX, BLOCK_PX, WIDTH // BLOCK_PX, BLOCK_PX).mean((1, 3, 5))


def measure_harm(scene: Scene, source: Path, method: Callable[[Path], Frames]) -> Harm:
    """Compare a method with Lanczos. source: the scene as `write_source` wrote it."""
    plain = square_errors(scaled(decoded(source), WIDTH, HEIGHT, "lanczos"), scene)
    errors = square_errors(method(source), scene)
    gains = [10 * np.log10(plain[part].mean() / errors[part].mean()) for part in scene.parts]
    losses = 10 * np.log10(average_blocks(errors) / average_blocks(plain))
    return Harm(float(min(gains)), float(np.mean(losses >= BLOCK_LOSS_DB)))


def summarize(harms: Iterable[Harm]) -> dict[str, object]:
    gains, blocks = np.array(list(harms)).T
    return {
        "luma": mean_and_median(gains),
        "worst": round(gains.min(), 2),
        "lost_blocks": round(100 * blocks.mean(), 2),
        "most_lost_blocks": round(100 * blocks.max(), 2),
    }


def measure_methods(
    material: Sequence[Path], names: Sequence[str], kinds: Sequence[str], seeds: Sequence[int], scale: int
) -> dict[str, dict[tuple[str, int], Harm]]:
    """Return the harm by method, kind and seed, and report each on standard error."""
    methods = {name: ours(name, [], scale) for name in names}
    harms: dict[str, dict[tuple[str, int], Harm]] = {name: {} for name in names}
    for kind, seed in product(kinds, seeds):
        scene = compose_scene(material, kind, seed, scale)
        with tempfile.TemporaryDirectory() as folder:
            write_source(scene, source := Path(folder, "source.mkv"))
            for name, method in methods.items():
                harm = harms[name][kind, seed] = measure_harm(scene, source, method)
                print(f"{kind} {seed}, {name}: {harm.gain_db:+.2f} dB, {harm.lost_blocks:.1%}", file=sys.stderr)
    return harms


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", default=["standard", "fast", "best"])
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[100, 101, 102, 103])
    parser.add_argument("--scale", type=int, choices=(2, 4), default=2)
    parser.add_argument("--tuning", action="store_true", help="use the clips on which thresholds may be tuned")
    given = parser.parse_args()
    with peers_installed(given.data):
        material = list_material(given.data, given.tuning)
        for name, harms in measure_methods(material, given.methods, given.kinds, given.seeds, given.scale).items():
            kinds = {kind: summarize(harms[kind, seed] for seed in given.seeds) for kind in given.kinds}
            row = {"method": name, "scale": given.scale, "seeds": given.seeds, **summarize(harms.values())}
            print(json.dumps(row | {"kinds": kinds} | stamp_of(name, given.scale)))


if __name__ == "__main__":
    main()
