"""Time the first and the remembered probe of the Vulkan drivers, each in a new process, with its imports."""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile

PROGRAM = """
import time, platformdirs, psutil, image_core.storage.files  # every command that runs a model imports these
began = time.perf_counter()
from image_core.vulkan.gpus import find_gpu
find_gpu()
print(1000 * (time.perf_counter() - began))
"""


def time_probe(cache: str) -> float:
    return float(subprocess.check_output([sys.executable, "-c", PROGRAM], env=os.environ | {"XDG_CACHE_HOME": cache}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    times: dict[str, list[float]] = {"first": [], "remembered": []}
    for _ in range(parser.parse_args().rounds):
        with tempfile.TemporaryDirectory() as cache:
            for values in times.values():
                values.append(time_probe(cache))
    for name, values in times.items():
        row = {"probe": name, "median_ms": round(statistics.median(values)), "mean_ms": round(statistics.mean(values))}
        sys.stdout.write(json.dumps(row) + "\n")


if __name__ == "__main__":
    main()
