"""Look at the user's files, and return the table [data] of their recipe."""

import logging
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from image_core.errors import RecipeError
from image_core.images import ImageArray
from osediff_video.files.suffixes import is_image, is_video, unreadable
from train.data.files import list_visible
from train.data.reader import UnusableFileError
from train.data.tuning.excerpts import read_excerpt
from train.data.tuning.pairing import Source
from train.data.tuning.sources import forget_inventory, name_video, take_inventory
from train.finetune.holdout import choose_held_out_frames, count_held_out_images
from train.settings.data import DataConfig

SAMPLED_FILES = 6
FEW_IMAGES = 10


class Survey(NamedTuple):
    """Describe the material.

    places: its keys of [data]. scale: of the pairs; None without. highs, lows: a frame of some files.
    """

    places: dict[str, str]
    images: list[Source]
    videos: list[Source]
    scale: int | None
    highs: list[ImageArray]
    lows: list[ImageArray]

    @property
    def side_px(self) -> int:
        """Return the usual shorter side of the good files."""
        return int(np.median([min(high.shape[:2]) for high in self.highs]))

    @property
    def pixels(self) -> float:
        return float(np.median([high.size / 3 for high in self.highs]))

    @property
    def has_deep_images(self) -> bool:
        return not self.videos and all(high.dtype == np.uint16 for high in self.highs)

    def describe(self) -> str:
        counts = [(len(self.images), "image"), (len(self.videos), "video")]
        files = " and ".join(f"{count} {kind}{'s' * (count > 1)}" for count, kind in counts if count)
        return f"{files}, with their sources at x{self.scale}" if self.scale else f"{files}; sources are simulated"


def survey_material(high: Path, low: Path | None, activity: Callable[[str], None]) -> Survey:
    """Check the files. Raises RecipeError with the cause if they cannot be trained on."""
    files = list_media(high)
    places = {}
    if low is not None:
        partners = list_media(low)
        if low.resolve() == high.resolve():
            raise RecipeError(f"{low}: holds the good files themselves; --low is for their low-quality versions")
        if low.resolve() in high.resolve().parents:
            raise RecipeError(f"{low}: contains {high}; name the folder of the low-quality files alone")
        files = sorted({*files} - {*partners})
        places["low"] = str(low)
    if any(map(is_image, files)):
        places["folder"] = str(high)
    if any(map(is_video, files)):
        places["clips"] = str(high)
    forget_inventory()
    sources, scale = take_inventory(DataConfig(**places), activity)  # type: ignore[arg-type]
    images = [source for source in sources if source.frames is None]
    videos = [source for source in sources if source.frames is not None]
    if not videos and len(images) < 2:
        raise RecipeError(f"{high}: one image is too few; at least one more has to be held out for validation")
    if not videos and len(images) < FEW_IMAGES:
        warning = "warning: %d images are few; the model may learn them by heart, and the comparison is uncertain"
        logging.getLogger(__name__).error(warning, len(images))
    return Survey(places, images, videos, scale, *read_examples(sources, scale or 1))


def list_media(path: Path) -> list[Path]:
    if not path.exists():
        raise RecipeError(f"{path}: no such folder or file")
    visible = list_visible(path)
    media = [file for file in visible if is_image(file) or is_video(file)]
    if not media:
        raise RecipeError(f"{path}: holds no images or videos{unreadable(visible)}")
    return media


def read_examples(sources: Sequence[Source], scale: int) -> tuple[list[ImageArray], list[ImageArray]]:
    """Return a frame of some good files, and of their partners. Raises RecipeError if none is readable."""
    highs: list[ImageArray] = []
    lows: list[ImageArray] = []
    stride = -(-len(sources) // SAMPLED_FILES)
    for source in [source for start in range(stride) for source in sources[start::stride]]:
        middle = source.frames[len(source.frames) // 2] if source.frames else 0
        try:
            excerpt = read_excerpt(source, middle, 1, scale)
            highs.extend(excerpt.high)
            lows.extend(excerpt.low)
        except UnusableFileError as error:
            last = error
        if len(highs) == SAMPLED_FILES:
            break
    if not highs:
        raise RecipeError(f"no usable file: {last}")
    return highs, lows


def choose_holdout(survey: Survey, takes_scenes: bool) -> dict[str, Any]:
    """Return the keys of [data] that hold out about a tenth. takes_scenes: the recipe can hold out parts of videos."""
    keys: dict[str, Any] = {"holdout": count_held_out_images(survey.images) if len(survey.images) > 1 else 0}
    if survey.videos and takes_scenes:
        data = DataConfig(clips=survey.places["clips"])
        scenes = choose_held_out_frames(survey.videos)
        keys["holdout_frames"] = {
            name_video(scene.high, data): [scene.frames.start, scene.frames.stop] for scene in scenes if scene.frames
        }
    elif not keys["holdout"]:
        if survey.images or len(survey.videos) < 2:
            raise RecipeError("this model needs at least two images, or two videos, so that one can be held out")
        keys["holdout"] = max(1, len(survey.videos) // 10)
    return keys
