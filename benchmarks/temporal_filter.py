"""Measure the temporal filter on recordings of generative upscalers; support/recordings.py defines the figures.

recorded: the default and `--detail-every auto`. latent: crops through the real VAE, with and without the feature blend.
Both print a JSON line for each clip and mode, then the mean and the median.
To measure a release, copy this file and support/ into its checkout.
"""

import argparse
import json
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from benchmarks.support.recordings import Frames, Recording, Replay, ReplayThroughVae, load_recording, run_chain
from benchmarks.support.stamp import stamp
from osediff_video import UpscaleOptions, load_upscaler

CROP_PX = 160

Run = tuple[Recording, str, Frames, int]
"""A recording, a mode, the frames, and how many of them the model has computed."""


def run_recorded(recordings: Iterable[Recording]) -> Iterator[Run]:
    for recording in recordings:
        network = Replay(recording)
        for mode, video in {"default": {}, "auto": {"detail_every": "auto"}}.items():
            yield recording, mode, run_chain(recording, network, **video), network.calls


def run_latent(recordings: Iterable[Recording]) -> Iterator[Run]:
    """The figures are relative to the VAE's round trip of each frame."""
    from tests.support.real_vae import download_vae, write_real_base, write_round_trip

    with tempfile.TemporaryDirectory() as folder:
        write_round_trip(write_real_base(Path(folder, "base"), download_vae()), Path(folder, "trip"))
        round_trip = load_upscaler(str(Path(folder, "trip")), UpscaleOptions(color_fix="none"), precision="fp32")
        for whole in recordings:
            recording = whole.crop(CROP_PX)
            network = ReplayThroughVae(recording, round_trip)
            decoded = replace(recording, results=run_chain(recording, network, temporal="off"))
            for mode, strength in (("crop default", 0.7), ("crop strength 0.9", 0.9)):
                plain = Replay(decoded)
                yield decoded, mode, run_chain(decoded, plain, temporal_strength=strength), plain.calls
            yield decoded, "crop latent", run_chain(recording, network, temporal="latent"), network.calls


def summarize(mode: str, rows: list[dict[str, float]]) -> dict[str, Any]:
    summary: dict[str, Any] = {"mode": mode, "clips": len(rows)}
    for name in dict.fromkeys(name for row in rows for name in row):
        values = [row[name] for row in rows if name in row]
        summary[name] = {"mean": round(float(np.mean(values)), 3), "median": round(float(np.median(values)), 3)}
    return summary


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("set", choices=("recorded", "latent"))
    parser.add_argument("recordings", type=Path, nargs="+", help="folders with input.mp4, model.mp4 and maybe gt.mp4")
    arguments = parser.parse_args()
    run = run_recorded if arguments.set == "recorded" else run_latent
    rows: dict[str, list[dict[str, float]]] = {}
    for recording, mode, frames, calls in run(map(load_recording, arguments.recordings)):
        row = recording.score(frames) | {"calls": calls / len(frames)}
        rows.setdefault(mode, []).append(row)
        rounded = {name: round(value, 3) for name, value in row.items()}
        print(json.dumps({"clip": recording.name, "mode": mode, **rounded}), flush=True)
    for mode, each in rows.items():
        print(json.dumps(summarize(mode, each) | stamp("recordings")))


if __name__ == "__main__":
    main()
