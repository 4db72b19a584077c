"""Download and find the ImageNet weights of VGG16, on which the paper's LPIPS is computed. Imports no torch."""

from collections.abc import Callable
from pathlib import Path

from image_core.models.download.hub import Fetcher, find_cached
from image_core.models.download.pull import downloads_folder
from image_core.models.download_sources import Download

NAME = "vgg16"
FILE = "model.safetensors"
REPOSITORY = "timm/vgg16.tv_in1k"
"""Holds torchvision's weights under the same names."""

DOWNLOAD = Download(
    NAME,
    (REPOSITORY,),
    {FILE: "57b026918159a6bf9faf8405c3a551903768e7138989d9c6224a14227203fad8"},
    f"download {{missing}} from https://huggingface.co/{REPOSITORY} into {{folder}} and repeat the command",
)


def pull_vgg16(offline: bool = False, report: Callable[[str], None] = lambda _: None) -> Path:
    """Download the weights unless they are intact, and return their file. Raises DownloadError."""
    report("VGG16 by Karen Simonyan and Andrew Zisserman, with torchvision's ImageNet weights (553 MB)")
    report("licence: BSD-3-Clause")
    return Fetcher(downloads_folder(), offline, report=report).fetch(DOWNLOAD) / FILE


def find_vgg16() -> Path | None:
    """Return the weights if they were pulled, or are in the Hub's cache."""
    places = downloads_folder() / NAME / FILE, *find_cached(DOWNLOAD, FILE)
    return next((path for path in places if path.is_file()), None)
