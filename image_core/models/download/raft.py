"""Download and find torchvision's weights of RAFT, for `--flow raft`. Imports no torch."""

from collections.abc import Callable
from pathlib import Path

from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.models import catalogue

NAME = "raft"
FILE = "raft_large_C_T_SKHT_V2-ff5fadd5.pth"
"""What torchvision calls `Raft_Large_Weights.DEFAULT`."""

URL = f"https://download.pytorch.org/models/{FILE}"
SHA256 = "ff5fadd56d26b40647388883af1547351ea17868b765c05b27231e72dd16a322"


def get_folder() -> Path:
    return catalogue.models_folder().parent / NAME


def pull_raft(offline: bool = False, report: Callable[[str], None] = lambda _: None) -> Path:
    """Download the weights unless they are intact, and return their file. Raises DownloadError."""
    from image_core.models.download.hub import Fetcher  # the Hub's client is slow to import
    from image_core.models.download_sources import Download, Link

    report("RAFT by Zachary Teed and Jia Deng, with torchvision's weights (21 MB)")
    report("licence: BSD-3-Clause; the training data have their own terms")
    by_hand = "download {missing} yourself into {folder} and repeat the command"
    download = Download(NAME, (), {FILE: SHA256}, by_hand, links={FILE: Link(URL)})
    return Fetcher(get_folder().parent, offline, report=report, private=False).fetch(download) / FILE


def locate_raft(flow: str) -> Path:
    """Return the file that a value of `--flow` other than dis stands for, whether or not it exists."""
    return get_folder() / FILE if flow == NAME and not Path(flow).is_file() else Path(flow)


def find_raft(flow: str) -> Path:
    """Do as `locate_raft`. Raises ModelNotFoundError or CheckpointError if there is no such file."""
    path = locate_raft(flow)
    if path.is_file():
        return path
    if flow == NAME:
        raise ModelNotFoundError(f"--flow raft needs weights; osediff-video models pull {NAME} downloads them (21 MB)")
    raise CheckpointError(f"{flow}: no such file; expected --flow dis, --flow raft, or a file with weights of RAFT")
