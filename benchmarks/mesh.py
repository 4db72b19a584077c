"""Measure the mesh that a model draws: peaks in the mean spectrum of its results, in dB over their surroundings.

The sources are the middles of the Kodak pictures, reduced and stored as JPEG, since clean images show a mesh best.
For each period, in output pixels, the highest peak counts. Content has no peak: a resize gives up to 3 dB.
"""

import argparse
import json
from collections.abc import Sequence
from itertools import product
from pathlib import Path

import numpy as np

from benchmarks.photos import compress, read_picture, resize
from osediff_video import UpscaleOptions, load_upscaler

SCALE = 4
SOURCE_PX = 128
WINDOW_PX = 128
PERIODS_PX = (2, 4, 8, 16)

SURROUNDINGS = (-3, 3)
"""Offsets in bins of the spectrum. A Hann window spreads a peak over the nearer ones."""


def read_sources(data: Path) -> list[np.ndarray]:
    sources = []
    for path in sorted((data / "val" / "kodak24").glob("*.png")):
        picture = compress(resize(read_picture(path), 0.5), 90)
        top, left = ((side - SOURCE_PX) // 2 for side in picture.shape[:2])
        sources.append(picture[top : top + SOURCE_PX, left : left + SOURCE_PX])
    return sources


def average_spectra(images: Sequence[np.ndarray]) -> np.ndarray:
    """Return the mean power spectrum of luma, in windows that overlap by half."""
    taper = np.outer(np.hanning(WINDOW_PX), np.hanning(WINDOW_PX))
    spectra = []
    for image in images:
        luma = image @ (0.299, 0.587, 0.114)
        windows = np.lib.stride_tricks.sliding_window_view(luma, taper.shape)[:: WINDOW_PX // 2, :: WINDOW_PX // 2]
        centred = windows - windows.mean((2, 3), keepdims=True)
        spectra.append(np.square(np.abs(np.fft.fft2(centred * taper))).mean((0, 1)))
    return np.mean(spectra, 0)


def measure_peak(spectrum: np.ndarray, period_px: int) -> float:
    """Return the highest peak among the harmonics of a period that half of that period does not have."""
    peaks = []
    for harmonic in product(range(period_px), repeat=2):
        if not any(number % 2 for number in harmonic):
            continue
        row, column = (number * WINDOW_PX // period_px for number in harmonic)
        # along each axis, since horizontal and vertical edges raise a whole line of the spectrum
        across = np.mean([spectrum[row, (column + offset) % WINDOW_PX] for offset in SURROUNDINGS])
        down = np.mean([spectrum[(row + offset) % WINDOW_PX, column] for offset in SURROUNDINGS])
        peaks.append(spectrum[row, column] / max(across, down))
    return float(10 * np.log10(max(peaks)))


def measure_mesh(images: Sequence[np.ndarray]) -> dict[str, float]:
    spectrum = average_spectra(images)
    return {f"period_{period}": round(measure_peak(spectrum, period), 1) for period in PERIODS_PX}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("models", nargs="+", help="names, exported bundles or files")
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    arguments = parser.parse_args()
    sources = read_sources(arguments.data)
    for name in arguments.models:
        results = load_upscaler(name, UpscaleOptions(SCALE))(sources)
        print(json.dumps({"model": name, **measure_mesh(results)}), flush=True)


if __name__ == "__main__":
    main()
