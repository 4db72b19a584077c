"""Compare Vulkan with the CPU on a few frames of a clip, without torch where the model needs none: a JSON line a model.

Differences are in 8-bit code values of RGB. This measures no speed.
"""

import argparse
import json
import sys
from itertools import islice
from pathlib import Path

import av
import numpy as np

from osediff_video import upscale_frames


def compare_engines(frames: list[np.ndarray], model: str) -> dict[str, object]:
    messages: list[str] = []
    on_cpu = np.stack(list(upscale_frames(frames, model=model, device="cpu")))
    on_gpu = np.stack(list(upscale_frames(frames, model=model, engine="vulkan", report=messages.append)))
    difference = on_gpu.astype(float) - on_cpu
    return {
        "model": Path(model).name,
        "rms": round(float(np.sqrt(np.square(difference).mean())), 3),
        "largest": int(np.abs(difference).max()),
        "imported_torch": "torch" in sys.modules,
        "messages": messages,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clip", type=Path)
    parser.add_argument("models", nargs="+")
    parser.add_argument("--frames", type=int, default=6)
    parser.add_argument("--side", type=int, default=128, help="of the central crop")
    given = parser.parse_args()
    with av.open(given.clip) as source:
        frames = [frame.to_ndarray(format="rgb24") for frame in islice(source.decode(video=0), given.frames)]
    top, left = ((side - given.side) // 2 for side in frames[0].shape[:2])
    crops = [frame[top : top + given.side, left : left + given.side] for frame in frames]
    for model in given.models:
        print(json.dumps(compare_engines(crops, model)), flush=True)


if __name__ == "__main__":
    main()
