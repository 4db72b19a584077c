"""Follow the rules by which Jellyfin tells versions, extras and parts of a film from the names of their files."""

import re
from pathlib import Path

from osediff_video.files.suffixes import is_video

EXTRA = re.compile(
    r"(?:(?:^|[-._ ])(?:trailer|sample)|-(?:scene|clip|interview|behindthescenes|deleted(?:scene)?|featurette|short"
    r"|extra|other))$",
    re.IGNORECASE,
)
PART = re.compile(r"(?:[ _.-]+|(?<=[])}]))[(\[]?(?:cd|dvd|part|pt|dis[ck])[ _.-]*(?:\d+|[a-d])[)\]]?$", re.IGNORECASE)


def split_mark(video: Path) -> tuple[str, str]:
    """Split the name of a video into its title and a mark such as "-trailer" or " cd1", which counts only when last."""
    folder, stem = video.absolute().parent.name, video.stem
    after = len(folder) if stem.lower().startswith(folder.lower()) else 0  # "Part 2" may belong to the film's title
    found = EXTRA.search(stem, after) or PART.search(stem, after)
    if found is None:
        return stem, ""
    return stem[: found.start()] or stem, found[0] if found[0][0] in " _.-" else f"-{found[0]}"


def groups_versions(folder: Path) -> bool:
    """Return whether the videos of a folder are grouped: all names but those of extras begin with the folder's."""
    names = [path.stem.lower() for path in folder.iterdir() if is_video(path) and not path.name.startswith(".")]
    return all(name.startswith(folder.absolute().name.lower()) for name in names if not EXTRA.search(name))
