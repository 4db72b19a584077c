"""Tell a Python caller which arguments and fields stand for the flags in an error."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

from image_core.errors import OseDiffError
from osediff_video.options.specs import option_specs

FLAG = re.compile(r"(?<![^\s(])--[a-z]+(?:-[a-z]+)*(?![\w-]|\.\w)")  # not a part of a file name
ARGUMENTS = {
    "--output": "target",
    "--model": "model",
    "--scale": "scale",
    "--size": "size",
    "--device": "device",
    "--precision": "precision",
    "--engine": "engine",
    "--overwrite": "overwrite=True",
    "--restart": "restart=True",
    "--as-published": "as_published",
}


@cache
def map_flags_to_fields() -> dict[str, str]:
    fields = {}
    for spec in option_specs():
        owner = spec.owner.__name__
        if spec.kind == "bool":
            fields[spec.flag] = f"{owner}({spec.name}=True)"
            fields[spec.words(False)[0]] = f"{owner}({spec.name}=False)"
        else:
            fields[spec.flag] = f"{owner}.{spec.name}"
    return fields


@contextmanager
def naming_arguments(**own: str) -> Iterator[None]:
    """Add a note with the Python names of the flags in an `OseDiffError`. Its message stays that of every front end.

    own: what this function calls a flag, where that is unusual.
    """
    try:
        yield
    except OseDiffError as error:
        names = map_flags_to_fields() | ARGUMENTS | {f"--{flag}": name for flag, name in own.items()}
        flags = [flag for flag in dict.fromkeys(FLAG.findall(str(error))) if flag in names]
        if flags:
            error.add_note(f"In Python, {'; '.join(f'{flag} is {names[flag]}' for flag in flags)}")
        raise
