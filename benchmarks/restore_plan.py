"""Print what `restore` chooses for each file and how long that takes: `python -m benchmarks.restore_plan SOURCE...`.

With --output, the files are restored too, and the estimates are compared with the run.
"""

import argparse
import time
from pathlib import Path
from statistics import fmean, median

from osediff_video import Restorer, find_sources


def summarize(name: str, values: list[float]) -> None:
    if values:
        print(f"{name}: median {median(values):.2f}, mean {fmean(values):.2f}, {min(values):.2f} to {max(values):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="+", type=Path)
    parser.add_argument("--output", type=Path)
    arguments = parser.parse_args()
    restorer = Restorer(arguments.output or "restored")
    cpu_s: list[float] = []
    wall_s: list[float] = []
    time_ratios: list[float] = []
    size_ratios: list[float] = []
    for found in find_sources(arguments.sources, restorer.output):
        cpu_start = time.process_time()
        wall_start = time.monotonic()
        item = restorer.plan(found)
        cpu_s.append(time.process_time() - cpu_start)
        wall_s.append(time.monotonic() - wall_start)
        suggested = " ".join(option for option, _ in item.suggestions)
        print(f"{cpu_s[-1]:.1f} s  {item.name}: {item.summary}  {suggested}", flush=True)
        if arguments.output and (made := restorer.run(item)).state == "done":
            time_ratios.append(item.seconds / made.seconds)
            size_ratios.append(item.bytes / made.bytes)
            print(f"    {made.seconds:.1f} s, estimated x{time_ratios[-1]:.2f}; size estimated x{size_ratios[-1]:.2f}")
    summarize("plan, CPU s", cpu_s)
    summarize("plan, wall s", wall_s)
    summarize("estimated / actual time", time_ratios)
    summarize("estimated / actual size", size_ratios)


if __name__ == "__main__":
    main()
