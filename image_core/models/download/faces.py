"""Download and find the models of `--faces`: a detector and a restorer. Neither upscales, so they are no bundle."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.models import catalogue
from image_core.storage.files import sha256

NAME = catalogue.FACES
DETECTOR = "face_detection_yunet_2023mar.onnx"
RESTORER = "RestoreFormer.pth"

ZOO = "https://media.githubusercontent.com/media/opencv/opencv_zoo/47534e27c9851bb1128ccc0102f1145e27f23f98"
"""At a commit: the zoo has replaced and removed models before."""

URLS = {
    DETECTOR: f"{ZOO}/models/face_detection_yunet/{DETECTOR}",
    RESTORER: f"https://github.com/TencentARC/GFPGAN/releases/download/v1.3.4/{RESTORER}",
}
HASHES = {
    DETECTOR: "8f2383e4dd3cfbb4553ea8718107fc0423210dc964f9f4280604804ed2552fa4",
    RESTORER: "07404d446d62ca3d5ed38b1de09a947a1e77d46dbccec961a74d713a8f24ace0",
}
DOWNLOAD_BYTES = 291_000_000
"""Rounded."""

CARD = {
    "name": NAME,
    "summary": "Finds and restores faces, for --faces; can change a likeness.",
    "authors": "YuNet by Wei Wu, Hanyang Peng and Shiqi Yu; RestoreFormer by Zhouxia Wang et al.",
    "licence": "MIT (YuNet), Apache-2.0 (RestoreFormer)",
    "download": f"{DOWNLOAD_BYTES / 1e6:.0f} MB",
}


def get_folder() -> Path:
    return catalogue.models_folder().parent / NAME


def is_named(name: str) -> bool:
    """Return whether a name means these models, and not a bundle of the user's."""
    return name.lower() == NAME and name not in catalogue.installed() and not Path(name, "bundle.json").is_file()


def is_installed() -> bool:
    return all((get_folder() / name).is_file() for name in HASHES)


def find_file(name: str) -> Path:
    """Return the path of `DETECTOR` or `RESTORER`. Raises ModelNotFoundError."""
    path = get_folder() / name
    if not path.is_file():
        raise ModelNotFoundError(
            f"--faces needs {name}, which is not on this machine; osediff-video models pull {NAME} downloads it"
        )
    return path


def find_face_models(name: str) -> tuple[Path, str]:
    """Return the detector and the restorer that a value of `--faces` stands for. Raises ModelNotFoundError."""
    detector = find_file(DETECTOR)
    if name == "auto":
        return detector, str(find_file(RESTORER))
    if name == "sd21-face":
        catalogue.find_model(name)
    elif not Path(name).exists() and name not in catalogue.usable_names():
        raise ModelNotFoundError(f"--faces {name}: expected auto, sd21-face, none, or the file of a face model")
    return detector, name


def pull_files(
    offline: bool = False,
    report: Callable[[str], None] = lambda _: None,
    progress: Callable[[int, int], None] | None = None,
) -> Path:
    """Download what is missing or damaged, and return the folder. Raises DownloadError.

    progress: gets the bytes so far and in all. None shows a bar for each file.
    """
    from image_core.models.download.hub import Fetcher  # the Hub's client is slow to import
    from image_core.models.download_sources import Download, Link

    report(CARD["authors"])
    report(f"licence: {CARD['licence']}")
    by_hand = "download {missing} yourself into {folder} and repeat the command"
    download = Download(NAME, (), HASHES, by_hand, links={name: Link(url) for name, url in URLS.items()})
    fetcher = Fetcher(get_folder().parent, offline, report=report, private=False)
    if progress is None:
        return fetcher.fetch(download)
    # the total is rounded, and reaching it means that the download is over
    fetcher = replace(fetcher, progress=lambda done: progress(min(done, DOWNLOAD_BYTES - 1), DOWNLOAD_BYTES))
    folder = fetcher.fetch(download)
    progress(DOWNLOAD_BYTES, DOWNLOAD_BYTES)
    return folder


def verify_files() -> Path:
    """Return the folder. Raises ModelNotFoundError or CheckpointError."""
    for name, digest in HASHES.items():
        if sha256(path := find_file(name)) != digest:
            raise CheckpointError(f"{path}: does not match its hash; osediff-video models pull {NAME} replaces it")
    return get_folder()
