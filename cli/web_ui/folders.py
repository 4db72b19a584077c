"""Decide which files the page may read, and where its results go."""

import os
import string
import sys
from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import count
from pathlib import Path

import platformdirs

from osediff_video import MediaError, OseDiffError, OutputError, chosen_model, model_names
from osediff_video.files.target import shorten_name

MODEL_FILES = (".safetensors", ".pth", ".onnx")
"""Endings of models that others trained."""

AUTOMATIC = {"Auto": "auto", "Standard, crisp": "auto-crisp", "Standard, keeps grain": "auto-faithful"}
"""Labels and names that choose a model by the upscale factor."""

MOST_NAMES = 500

CLOUD_DRIVES = (("Library", "CloudStorage"), ("Library", "Mobile Documents"))
"""Where macOS keeps the user's files of iCloud Drive and other services."""

LOOPBACK = ("127.0.0.1", "localhost", "::1")


@dataclass(frozen=True)
class Folders:
    """Hold the folders that the page was started with.

    roots: folders whose files may be read, links resolved; a relative path begins in the first.
    output: folder that results are written to.
    uploads: folder of files that were dropped on the page.
    own: the user's home folder and removable drives, which are served without their hidden folders.
    earlier: sources, results, output folders and models that the user has chosen in earlier runs.
    """

    roots: tuple[Path, ...]
    output: Path
    uploads: Path
    own: tuple[Path, ...] = ()
    earlier: frozenset[Path] = frozenset()

    @property
    def is_personal(self) -> bool:
        """Return whether no folder was named and only this machine is served."""
        return bool(self.own)

    @cached_property
    def personal_roots(self) -> tuple[Path, ...]:
        return locate_personal_output(), *self.own

    def list_tops(self) -> list[Path]:
        """Return the served folders to offer: those that exist now."""
        return list(filter(is_present, dict.fromkeys((*self.roots, self.output, *self.own))))

    def serves(self, place: Path) -> bool:
        """Return whether a resolved path lies in a root, in the output folder, or in the user's own folders."""
        whole = {*self.roots, self.output} - {*self.own}
        if any(one in whole or one in self.earlier for one in (place, *place.parents)):
            return True
        inside = (place.relative_to(top).parts for top in self.own if place.is_relative_to(top))
        return any(not is_private(parts) for parts in inside)

    def find_root(self, source: Path) -> Path | None:
        """Return the folder whose layout the result of a source mirrors; None for a dropped file."""
        if source.is_relative_to(self.uploads):
            return None
        roots = self.roots
        if self.is_personal:  # so that a result's place does not depend on the current folder
            roots = *self.personal_roots, source.parent.parent
        return next((root for root in roots if source.is_relative_to(root)), None)

    def find_distinct_root(self, source: Path) -> Path | None:
        """Return the root that keeps apart sources from folders of one name: outside the user's own, the drive."""
        root = self.find_root(source)
        is_outside = self.is_personal and root not in (None, *self.personal_roots)
        return Path(source.anchor) if is_outside else root

    def resolve_path(self, words: str) -> Path:
        """Return the absolute path that a user typed, links resolved. Raises MediaError."""
        words = words.strip()
        if len(words) > 1 and words[0] == words[-1] in "\"'" and not os.path.lexists(self.roots[0] / words):
            words = words[1:-1]  # as Windows copies a path
        if not words or "\0" in words:
            raise MediaError("enter the path of a video, an image or a folder, or drop a file")
        # Windows would take ~clip.mp4 for the home of a user clip.mp4
        if os.name != "nt" or Path(words).parts[:1] == ("~",):
            words = os.path.expanduser(words)  # noqa: PTH111 - leaves ~clip.mp4 alone, where pathlib raises
        path = self.roots[0] / words
        try:
            return path.resolve()
        except (OSError, RuntimeError) as error:  # a circle of links, a name too long
            raise MediaError(f"{words[:200]}: not a path that can be read ({error})") from error

    def readable(self, words: str) -> Path:
        """Return the file or folder that a user named, links resolved. Raises MediaError for one outside the roots."""
        place = self.resolve_path(words)
        if not (self.serves(place) or place.is_relative_to(self.uploads)):
            shown = ", ".join(map(str, self.list_tops()))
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

    def choose_output(self, words: str, create: bool = False) -> Folders:
        """Return these folders with the output folder that a user named; none keeps it. Raises OseDiffError."""
        place = self.resolve_path(words) if words.strip() else self.output
        if not self.serves(place):
            shown = ", ".join(map(str, self.list_tops()))
            raise OutputError(
                f"{place}: is outside the folders of this web UI ({shown}); choose one inside them, or restart with "
                "osediff-video gui -o FOLDER"
            )
        if create:
            create_folder(place)
        if not is_present(place):
            raise OutputError(f"the output folder {place} is missing; connect its drive, or choose another folder")
        if words.strip() and not os.access(place, os.W_OK):
            raise OutputError(f"{place}: is read-only; choose another output folder")
        return replace(self, output=place)

    def can_write_to(self, words: str) -> bool:
        """Return whether `choose_output` accepts a folder now."""
        try:
            self.choose_output(words)
        except OseDiffError:
            return False
        return True

    def model_files(self) -> list[tuple[str, str]]:
        """Return name and path of the bundles and files of weights directly in the roots and the output folder."""
        tops = filter(is_present, dict.fromkeys((*self.roots, self.output)))
        visible = (path for top in tops for path in sorted(top.glob("[!.]*")))
        return [(path.name, str(path)) for path in visible if path.suffix.lower() in MODEL_FILES or is_bundle(path)]

    def serves_bundle(self, words: str) -> bool:
        try:
            return is_bundle(self.readable(words))
        except MediaError:
            return False

    def names(self) -> list[str]:
        """Return the names in the first root that the path field suggests."""
        names = sorted(path.name for path in self.roots[0].iterdir() if not path.name.startswith("."))
        return [name for name in names if not name.endswith((".osediff", *MODEL_FILES))][:MOST_NAMES]

    def model(self, words: str) -> str:
        """Return the model that a user chose: a known name, or the path of a file or bundle. Raises OseDiffError."""
        if words in ("fast", "standard", *AUTOMATIC.values(), "none", *model_names()):
            return words
        if Path(words).suffix.lower() not in MODEL_FILES and not self.serves_bundle(words):
            if words == Path(words).name and not os.path.lexists(words):  # a name, and no folder outside the roots
                chosen_model(None, model=words)  # raises as the commands do, with how to download it
            raise MediaError(
                f"{words}: no such model; expected a name of the list, a bundle, or a file ({' '.join(MODEL_FILES)})"
            )
        return str(self.readable(words))

    def writable(self, name: str) -> Path:
        """Return where a result of this name goes. Raises OutputError for a name that leads out of the folder."""
        name = name.strip()
        place = self.output / name
        if not name or "\0" in name or place.parent != self.output or name in (".", ".."):
            raise OutputError(f"{name or 'the name of the result'}: expected the name of a file, without a folder")
        return place

    def unused(self, stem: str, suffix: str, reserved: Collection[str] = ()) -> Path:
        """Return a path in the output folder with this name, numbered from 2 if it exists or is reserved."""
        usual = self.writable(stem + suffix)
        places = (shorten_name(usual, f"_{number}" * (number > 1)) for number in count(1))
        return next(place for place in places if not place.exists() and str(place) not in reserved)


def is_bundle(path: Path) -> bool:
    return os.path.isfile(path / "bundle.json")  # noqa: PTH113 - pathlib raises for a folder of another user


def is_private(parts: tuple[str, ...]) -> bool:
    """Return whether a path below the home folder is one where programs keep their settings and keys."""
    if any(part.startswith(".") for part in parts):
        return True
    return "".join(parts[:1]).lower() in ("appdata", "library") and parts[:2] not in CLOUD_DRIVES


def list_own_folders() -> tuple[Path, ...]:
    """Return the home folder, and where the system mounts this user's other drives, now or later."""
    home = Path.home()
    if sys.platform == "win32":
        drives = [Path(f"{letter}:\\") for letter in string.ascii_uppercase if f"{letter}:" != home.drive.upper()]
    else:
        drives = [Path("/Volumes"), Path("/media", home.name), Path("/run/media", home.name)]
    # a service may have / as its home
    places = [home] * (home != home.parent) + drives
    return tuple(place.resolve() if is_present(place) else place for place in places)


def is_present(folder: Path) -> bool:
    return os.path.isdir(folder)  # noqa: PTH112 - pathlib raises for an empty drive, and for a share that is gone


def locate_personal_output() -> Path:
    """Return the output folder of a web UI for which no folder was named."""
    return platformdirs.user_videos_path().resolve()


def cache_folder() -> Path:
    """Return where dropped files and previews lie."""
    return platformdirs.user_cache_path("osediff", appauthor=False) / "page"


def create_folder(folder: Path) -> None:
    """Create a folder unless it exists. Raises OutputError."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise OutputError(f"{folder}: cannot be made or used as a folder ({error.strerror})") from error


def make_folders(roots: tuple[Path, ...], output: Path | None, uploads: Path, create: bool = True) -> Folders:
    """Return the folders of a page. Raises OutputError for a root that is not there.

    output: None is the first root. create: make it if it is missing.
    """
    for folder in roots:
        if not folder.is_dir():
            raise OutputError(f"{folder}: no such folder; name folders that exist")
    if output is not None and create:
        create_folder(output)
    uploads.mkdir(parents=True, exist_ok=True)
    resolved = tuple(root.resolve() for root in roots)
    return Folders(resolved, (output or roots[0]).resolve(), uploads.resolve())


def make_personal_folders(output: Path | None, uploads: Path) -> Folders:
    """Return the folders of a web UI without named ones. Raises OutputError.

    output: None is the user's folder of videos. It need not exist.
    """
    folders = make_folders((Path(),), output or locate_personal_output(), uploads, create=False)
    return replace(folders, own=list_own_folders())
