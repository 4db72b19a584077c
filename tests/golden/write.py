"""Write one_step.json from our own code, once that code has matched the makers' code: python -m tests.golden.write."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).parents[2]
PARITY = [ROOT / "tests" / "oracle" / f"test_{name}.py" for name in ("generator", "published", "seedvr2", "training")]


def check_parity(files: Sequence[Path]) -> None:
    """Run these tests, and exit unless each file has some and all pass. pytest itself lets a skip pass."""
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder) / "report.xml"
        command = [sys.executable, "-m", "pytest", "-n", "0", "-m", "not slow", f"--junitxml={report}", *files]
        done = subprocess.run(command, cwd=ROOT, env=os.environ | {"PYTEST_ADDOPTS": ""}, check=False)
        if done.returncode:
            sys.exit("Nothing was written: the parity tests did not pass.")
        cases = list(ElementTree.parse(report).iter("testcase"))
    for file in files:
        own = [case for case in cases if file.stem in case.attrib["classname"].split(".")]
        if not own or any(case.find("skipped") is not None for case in own):
            sys.exit(f"Nothing was written: tests of {file.name} did not run. They need ../shared (CONTRIBUTING.md).")


def main() -> None:
    check_parity(PARITY)
    from tests.golden.one_step import CASES, VALUES, summarize, write_seeded_base

    values = {}
    with tempfile.TemporaryDirectory() as folder:
        base = write_seeded_base(Path(folder) / "base")
        for case, run in CASES.items():
            tensors = run(base, Path(tempfile.mkdtemp(dir=folder)))
            values[case] = {name: summarize(tensor) for name, tensor in tensors.items()}
    text = json.dumps(values).replace("], ", "],\n  ").replace(": {", ": {\n  ").replace("}, ", "},\n ")
    VALUES.write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
