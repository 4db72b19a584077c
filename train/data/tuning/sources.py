"""Split a user's material into what is trained on and what is held out."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from image_core.errors import RecipeError
from osediff_video.files.suffixes import is_video
from train.data.files import find_sources
from train.data.identity import identify_data
from train.data.reader import Reader, UnusableFileError, count_frames
from train.data.tuning.pairing import Source, find_pairs
from train.settings.data import DataConfig

Activity = Callable[[str], None]


class Inventory(NamedTuple):
    """Hold the usable sources, images first. scale: of the pairs; None without `data.low`."""

    sources: tuple[Source, ...]
    scale: int | None


_LAST_INVENTORY: dict[tuple[str, str], Inventory] = {}
"""By the settings and the content of its files: planning, training, validation and comparison all ask for it."""


class Material(NamedTuple):
    """Hold the sources of a run, and their scale."""

    training: list[Source]
    held_out: list[Source]
    scale: int


def open_sources(data: DataConfig, activity: Activity = lambda _: None) -> Material:
    """Check the files and split them. Raises RecipeError when nothing is left to train on."""
    sources, scale = take_inventory(data, activity)
    images = [source for source in sources if source.frames is None]
    held_out = list(images or sources)[-data.holdout :] if data.holdout else []
    training = []
    unknown = set(data.holdout_frames)
    for source in [source for source in sources if source not in held_out]:
        name = name_video(source.high, data)
        if source.frames is None or name not in data.holdout_frames:
            training.append(source)
            continue
        unknown.discard(name)
        first, end = (max(0, number - source.frames.start) for number in data.holdout_frames[name])
        held_out.append(source._replace(frames=source.frames[first:end]))
        training += [source._replace(frames=part) for part in (source.frames[:first], source.frames[end:]) if part]
    for name in sorted(unknown):
        raise RecipeError(f"data.holdout_frames: {name} is not among the videos that are trained on")
    if not training:
        raise RecipeError(f"all {len(sources)} usable files are held out; lower data.holdout, or add files")
    return Material(training, [source for source in held_out if source.frames != range(0)], scale or data.scale)


def name_video(video: Path, data: DataConfig) -> str:
    """Return the name of a video in `data.holdout_frames`."""
    clips = Path(data.clips)
    return video.relative_to(clips).as_posix() if clips in video.parents else video.name


def take_inventory(data: DataConfig, activity: Activity = lambda _: None) -> Inventory:
    """Check pairs and videos, once in a process. Single images are checked when they are drawn."""
    files = DataConfig(data.folder, data.lists, data.clips, holdout=0, most_bad=data.most_bad, low=data.low)
    key = repr(files), identify_data(files)
    if key not in _LAST_INVENTORY:
        training, _ = find_sources(files)
        highs = list(dict.fromkeys([*training.images, *training.videos]))
        inventory = list_pairs(files, highs, activity) if data.low else list_unpaired(files, highs, activity)
        forget_inventory()
        _LAST_INVENTORY[key] = inventory
    return _LAST_INVENTORY[key]


def forget_inventory() -> None:
    """Let the next run in this process check its files, and name the unusable ones, again."""
    _LAST_INVENTORY.clear()


def list_pairs(data: DataConfig, highs: Sequence[Path], activity: Activity) -> Inventory:
    sources, scale = find_pairs(data, highs, activity)
    return Inventory(tuple(sources), scale)


def list_unpaired(data: DataConfig, highs: Sequence[Path], activity: Activity) -> Inventory:
    sources = [Source(path) for path in highs if not is_video(path)]
    videos = [path for path in highs if is_video(path)]
    errors = []
    for number, video in enumerate(videos, 1):
        activity(f"indexing video {number} of {len(videos)}")
        try:
            sources.append(Source(video, frames=range(count_frames(video))))
        except UnusableFileError as error:
            errors.append(error)
    if not sources:
        raise RecipeError(f"no usable file: {errors[0]}")
    reader = Reader(data, len(highs))
    for unusable in errors:
        reader.skip(unusable)
    return Inventory(tuple(sources), None)
