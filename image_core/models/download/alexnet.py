"""Download and find the ImageNet weights of AlexNet, on which `eval` computes LPIPS. Imports no torch."""

from collections.abc import Callable
from pathlib import Path

from image_core.models.download.hub import Fetcher
from image_core.models.download.pull import downloads_folder
from image_core.models.download_sources import Download, Link

NAME = "lpips"
FILE = "alexnet-owt-7be5be79.pth"
"""What torchvision calls `AlexNet_Weights.IMAGENET1K_V1`."""

DOWNLOAD = Download(
    NAME,
    (),
    {FILE: "7be5be791159472b1fbf3c69796f7cb30dca7ad8466c2df70058c37116cdee02"},
    "download {missing} yourself into {folder} and repeat the command",
    links={FILE: Link(f"https://download.pytorch.org/models/{FILE}")},
)


def pull_alexnet(offline: bool = False, report: Callable[[str], None] = lambda _: None) -> Path:
    """Download the weights unless they are intact, and return their file. Raises DownloadError."""
    report("AlexNet by Alex Krizhevsky, with torchvision's ImageNet weights (244 MB)")
    report("licence: BSD-3-Clause; the training data have their own terms")
    return Fetcher(downloads_folder(), offline, report=report).fetch(DOWNLOAD) / FILE


def locate_alexnet() -> Path:
    return downloads_folder() / NAME / FILE


def find_alexnet() -> Path | None:
    """Return the weights if they were pulled."""
    return path if (path := locate_alexnet()).is_file() else None
