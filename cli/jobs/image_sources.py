"""Turn the files, folders and patterns given to `image` into a list of images."""

import glob
from pathlib import Path

import click

from cli.jobs.sources import without_companions
from cli.jobs.wildcards import matching
from cli.printing import say
from osediff_video.files.suffixes import IMAGES
from osediff_video.sources.kinds import left_out, without_litter
from osediff_video.workflow.batch.walk import Found, walk


def expand(sources: tuple[str, ...], output: Path | None) -> list[tuple[Path, Path]]:
    """Return files as given and the images below folders and in patterns, in order, and say what is left out.

    output: is passed over where it lies in a folder. With each image comes the folder of its result, as it lies below
    the folder that was named. Raises UsageError where none are.
    """
    images: list[tuple[Path, Path]] = []
    for source in without_litter(list(sources)):
        path, note = Path(source), ""
        if path.is_dir():
            found = list(walk(path, output, enters_discs=True))
            # the job of a file that cannot be read says why, and fails
            matches = [one.path for one in found if one.kind in ("image", "failed") or is_gif(one)]
            note = left_out(without_companions({one.path for one in found if not one.reason} - {*matches}, matches))
            if matches and note:
                say(f"note: {path}: {len(matches)} to make; left out: {note}")
        elif path.exists() or not glob.has_magic(source):
            matches = [path]
        else:
            matches = without_litter(matching(source))
            if not matches and "*" not in source:
                raise click.UsageError(f"{source}: no such file, and nothing matches it as a pattern")
        if not matches:
            raise click.UsageError(f"{source}: no images here (expected {' '.join(IMAGES)}){note and f', but {note}'}")
        images += [(match, match.parent.relative_to(path) if path.is_dir() else Path()) for match in matches]
    return images


def is_gif(found: Found) -> bool:
    return found.kind == "video" and found.path.suffix.lower() == ".gif"


def names_several(source: str) -> bool:
    """Return whether a source stands for any number of images, also when it is one today: a folder or a pattern."""
    path = Path(source)
    return path.is_dir() or (glob.has_magic(source) and not path.exists())
