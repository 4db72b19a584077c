"""Run chains on the CPU and on a pretended CUDA device, and print as JSON what differs and what crosses.

python -m tests.support.pretended_chains FOLDER CHAIN...    FOLDER is from `write_inputs` in devices.py
"""

import json
import sys
import tempfile
from pathlib import Path
from unittest.mock import patch

from tests.support import pretended

pretended.install("cuda")  # before the project is imported

import numpy as np  # noqa: E402

from tests.support.devices import load_chain, run_chain  # noqa: E402


def compare(folder: Path, name: str, results: Path) -> dict[str, object]:
    expected = run_chain(folder, name, load_chain(folder, name, "cpu"), results / f"{name} cpu.mkv")
    model = load_chain(folder, name, "cuda")
    pretended.CROSSED.clear()
    with patch("osediff_video.flow.estimate.default_threads", lambda: 16):  # so that analysis runs ahead in threads
        made = run_chain(folder, name, model, results / f"{name} cuda.mkv")
    return {"difference": int(np.abs(made - expected).max()), "samples": made[0].size, "crossed": pretended.CROSSED[:]}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as results:
        found = {name: compare(Path(sys.argv[1]), name, Path(results)) for name in sys.argv[2:]}
    sys.stdout.write(json.dumps(found) + "\n")
