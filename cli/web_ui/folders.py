"""Decide which files the page may read, and where its results go."""

import os
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from osediff_video import MediaError, OutputError, model_names

MODEL_FILES = (".safetensors", ".pth", ".onnx")
"""Endings of models that others trained."""

AUTOMATIC = {"Auto": "auto", "Auto, crisp": "auto-crisp", "Auto, keeps grain": "auto-faithful"}
"""Labels and names that choose a model by the upscale factor."""

MOST_NAMES = 500


@dataclass(frozen=True)
class Folders:
    """Hold the folders that the page was started with.

    roots: folders whose files may be read, links resolved; a relative path begins in the first.
    output: folder that results are written to.
    uploads: folder of files that were dropped on the page.
    """

    roots: tuple[Path, ...]
    output: Path
    uploads: Path

    def readable(self, words: str) -> Path:
        """Return the file or folder that a user named, links resolved. Raises MediaError for one outside the roots."""
        words = words.strip()
        if len(words) > 1 and words[0] == words[-1] in "\"'" and not os.path.lexists(self.roots[0] / words):
            words = words[1:-1]  # as Windows copies a path
        if not words or "\0" in words:
            raise MediaError("enter the path of a video, an image or an image sequence, or drop a file")
        # Windows would take ~clip.mp4 for the home of a user clip.mp4
        if os.name != "nt" or Path(words).parts[:1] == ("~",):
            words = os.path.expanduser(words)  # noqa: PTH111 - leaves ~clip.mp4 alone, where pathlib raises
        path = self.roots[0] / words
        try:
            place = path.resolve()
        except (OSError, RuntimeError) as error:  # a circle of links, a name too long
            raise MediaError(f"{words[:200]}: not a path that can be read ({error})") from error
        if not any(place.is_relative_to(root) for root in (*self.roots, self.output, self.uploads)):
            shown = ", ".join(map(str, self.roots))
            raise MediaError(
                f"{words}: is outside the folders of this web UI ({shown}); drop the file here, or restart with "
                "osediff-video gui FOLDER"
            )
        try:
            if not place.exists():
                raise MediaError(f"{words}: no such file")
        except OSError as error:
            raise MediaError(f"{words[:200]}: cannot be read ({error})") from error
        return place

    def model_files(self) -> list[tuple[str, str]]:
        """Return name and path of the files of weights that lie in the roots themselves."""
        files = [path for root in self.roots for path in sorted(root.iterdir()) if path.suffix.lower() in MODEL_FILES]
        return [(path.name, str(path)) for path in files]

    def names(self) -> list[str]:
        """Return the names in the first root that the path field suggests."""
        names = sorted(path.name for path in self.roots[0].iterdir() if not path.name.startswith("."))
        return [name for name in names if not name.endswith((".osediff", *MODEL_FILES))][:MOST_NAMES]

    def model(self, words: str) -> str:
        """Return the model that a user chose: a known name, or the path of a file. Raises MediaError."""
        if words in (*AUTOMATIC.values(), "none", *model_names()):
            return words
        if Path(words).suffix.lower() not in MODEL_FILES:
            raise MediaError(
                f"{words}: no such model; expected a name of the list, or a file ({' '.join(MODEL_FILES)})"
            )
        return str(self.readable(words))

    def writable(self, name: str) -> Path:
        """Return where a result of this name goes. Raises OutputError for a name that leads out of the folder."""
        name = name.strip()
        place = self.output / name
        if not name or "\0" in name or place.parent != self.output or name in (".", ".."):
            raise OutputError(f"{name or 'the name of the result'}: expected the name of a file, without a folder")
        return place

    def unused(self, stem: str, suffix: str) -> Path:
        """Return a path in the output folder that does not exist: the name, numbered from 2 if it is taken."""
        places = (self.writable(f"{stem}{f'_{number}' * (number > 1)}{suffix}") for number in count(1))
        return next(place for place in places if not place.exists())


def make_folders(roots: tuple[Path, ...], output: Path | None, uploads: Path) -> Folders:
    """Return the folders of a page. Raises OutputError for a root that is not there.

    output: made where it is missing; None is the first root.
    """
    for folder in roots:
        if not folder.is_dir():
            raise OutputError(f"{folder}: no such folder; name folders that exist")
    if output is not None:
        try:
            output.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise OutputError(f"{output}: cannot be made or used as a folder ({error.strerror})") from error
    uploads.mkdir(parents=True, exist_ok=True)
    resolved = tuple(root.resolve() for root in roots)
    return Folders(resolved, (output or roots[0]).resolve(), uploads.resolve())
