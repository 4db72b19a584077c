"""Keep a user's own `cli.py` or `train.py` from hiding the packages of these names."""

import sys
from importlib.machinery import PathFinder
from pathlib import Path

COMMON_NAMES = ("cli", "train")


def prefer_own_packages() -> None:
    """Move the folders that hold another `cli` or `train` to the end of `sys.path`, behind this installation.

    `python -m` puts the working folder first. It stays on the path, since a job may name other modules in it.
    """
    root = Path(__file__).parents[1].resolve()
    foreign = [folder for folder in sys.path if Path(folder).resolve() != root]
    hiding = [folder for folder in foreign if any(PathFinder.find_spec(name, [folder]) for name in COMMON_NAMES)]
    if hiding:  # an editable installation is not on the path by itself
        sys.path[:] = [*(folder for folder in sys.path if folder not in hiding), str(root), *hiding]
