"""Find the partner of each good file in `data.low` by its name."""

import logging
import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from osediff_video.files.suffixes import is_video
from train.data.files import find_low_files
from train.data.reader import UnusableFileError
from train.settings.data import DataConfig

SUFFIX_START = re.compile(r"(?<=[^-_. ])(?=[-_. @(]|x\d|(?:lr|hr|lq|hq|gt)\d?$)|(?<=\d)(?=[a-z])")
"""Where a suffix may begin, as in 0001x4, fox_LR and film (DVD)."""

SCALE_FOLDER = re.compile(r"x\d")
"""DIV2K keeps its sources in such a subfolder."""


class Name(NamedTuple):
    """Hold what identifies a file below its root, in lower case."""

    folders: tuple[str, ...]
    stem: str
    is_video: bool

    def list_shortened(self) -> list[Name]:
        """Return the name without a scale's folder, and then without each possible suffix, the longest first."""
        folders = tuple(folder for folder in self.folders if not SCALE_FOLDER.fullmatch(folder))
        ends = [found.start() for found in SUFFIX_START.finditer(self.stem)]
        return [Name(folders, self.stem[:end], self.is_video) for end in (None, *reversed(ends))]


def match_names(data: DataConfig, highs: Sequence[Path]) -> tuple[list[tuple[Path, Path]], list[UnusableFileError]]:
    """Match files by their paths below the folders, whatever their endings, letter case and suffixes."""
    lows = find_low_files(data)
    if len(highs) == len(lows) == 1:
        return [(highs[0], lows[0])], []
    roots = [Path(root).absolute() for root in (data.low, data.folder, data.clips) if root]
    claims = list_claims(highs, lows, roots)
    partners = []
    errors = []
    for high in highs:
        candidates = select_closest(high, claims[high], roots)
        if len(candidates) == 1:
            partners.append((high, candidates[0]))
        elif candidates:
            problem = f"has several partners, such as {candidates[0]} and {candidates[1]}"
            errors.append(UnusableFileError(f"{high}: {problem}", high))
        else:
            errors.append(UnusableFileError(f"{high}: has no partner of this name in {data.low}", high))
    if partners:
        note_unused(sorted({*lows} - {low for _, low in partners}))
    return partners, errors


def read_name(path: Path, roots: Sequence[Path]) -> Name:
    path = path.absolute()
    root = next((root for root in roots if path.is_relative_to(root) and path != root), path.parent)
    folders = tuple(part.casefold() for part in path.relative_to(root).parent.parts)
    return Name(folders, path.stem.casefold(), is_video(path))


def list_claims(highs: Sequence[Path], lows: Sequence[Path], roots: Sequence[Path]) -> dict[Path, list[Path]]:
    """Return the sources that may belong to each good file. A source goes to the good files with its longest name."""
    whole = defaultdict(list)
    shortened = defaultdict(list)
    for high in highs:
        name = read_name(high, roots)
        whole[name].append(high)
        for form in name.list_shortened():
            shortened[form].append(high)
    owners = {name: files for name, files in shortened.items() if len(files) == 1} | whole
    claims = defaultdict(list)
    for low in lows:
        name = read_name(low, roots)
        for high in next((owners[form] for form in (name, *name.list_shortened()) if form in owners), []):
            claims[high].append(low)
    return claims


def select_closest(high: Path, lows: list[Path], roots: Sequence[Path]) -> list[Path]:
    """Prefer the sources without a suffix, and among them those with the good file's ending."""
    name = read_name(high, roots)
    alike = [low for low in lows if read_name(low, roots) == name]
    return [low for low in alike if low.name == high.name] or alike or lows


def note_unused(lows: Sequence[Path]) -> None:
    if lows:
        others = f", nor have {len(lows) - 1} other sources" if len(lows) > 1 else ""
        logging.getLogger(__name__).error("skipped: %s: has no partner among the good files%s", lows[0], others)
