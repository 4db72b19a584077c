"""Turn the output of `osediff-video bench --json` on a GPU into the rows of benchmarks/results/gpu.jsonl.

python -m benchmarks.gpu FILE

FILE has one JSON object on each line; `.ci/gpu` writes it, and runs this. The manual's table goes to standard error.
"""

import argparse
import json
import sys
from pathlib import Path
from typing import Any

from benchmarks.support.stamp import stamp
from docs.make_tables import format_gpu_table
from osediff_video.workflow.bench.gpu import JOBS


def stamp_row(row: dict[str, Any]) -> dict[str, Any]:
    models = [model for case, (model, *_) in JOBS.items() if f" {case}," in row["case"]]
    return stamp(models[0] if row["program"] == "upscale" else None)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=Path)
    rows = []
    for result in map(json.loads, parser.parse_args().file.read_text(encoding="utf-8").splitlines()):
        machine = {name: result[name] for name in ("gpu", "cores", "torch") if name in result}
        rows += [row | machine | stamp_row(row) for row in result.get("table", ())]
    for row in rows:
        print(json.dumps(row))
    print(format_gpu_table(rows), file=sys.stderr)


if __name__ == "__main__":
    main()
