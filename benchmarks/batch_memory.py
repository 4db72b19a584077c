"""Restore many small photographs, and print the CPU time and the memory: `python -m benchmarks.batch_memory`.

It uses the public API alone, so it also runs in an earlier release.
"""

import argparse
import tempfile
import time
from pathlib import Path

import numpy as np
import psutil
from PIL import Image

from osediff_video import RestoreItem, restore


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=2000)
    count = parser.parse_args().files
    done = 0

    def show(item: RestoreItem) -> None:
        nonlocal done
        done += item.state == "done"
        if item.state == "done" and done % max(1, count // 5) == 0:
            print(f"{done} restored: {psutil.Process().memory_info().rss / 1e6:.0f} MB", flush=True)

    with tempfile.TemporaryDirectory() as folder:
        photos = Path(folder, "photos")
        photos.mkdir()
        random = np.random.default_rng(0)
        for number in range(count):
            Image.fromarray(random.integers(0, 255, (24, 32, 3), np.uint8)).save(photos / f"{number}.jpg")
        for name, dry_run in (("plan", True), ("run", False), ("plan again", True)):
            started = time.process_time()
            restore(photos, model="none", dry_run=dry_run, updated=show)
            print(f"{name}: {time.process_time() - started:.1f} s", flush=True)


if __name__ == "__main__":
    main()
