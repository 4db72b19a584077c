"""Keep a flag whose value is optional from taking the source after it for its value."""

from collections.abc import Sequence
from itertools import zip_longest
from pathlib import Path

from image_core.options.spec import OptionSpec
from osediff_video.files.suffixes import PIPE, is_photo, is_video
from osediff_video.options.specs import option_specs

BARE = {spec.flag: spec for spec in option_specs() if spec.bare is not None}


def complete_bare_flags(arguments: Sequence[str]) -> list[str]:
    """Return `--faces in.mp4` as `--faces=auto in.mp4`."""
    completed = []
    for argument, following in zip_longest(arguments, arguments[1:]):
        spec = BARE.get(argument)
        completed.append(f"{argument}={spec.bare}" if spec and following and is_source(following, spec) else argument)
    return completed


def is_source(argument: str, spec: OptionSpec) -> bool:
    path = Path(argument)
    is_folder = path.is_dir() and not (path / "bundle.json").is_file()
    is_value = argument in spec.choices or argument in ("0", "1")
    return not is_value and (path == PIPE or is_photo(path) or is_video(path) or is_folder or "*" in argument)
