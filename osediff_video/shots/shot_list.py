"""Read settings for individual shots from a small TOML file. Imports only the standard library.

    [[shot]]
    number = 3                # the third shot, cuts are counted from the first frame that is read
    prompt = "a crowd"

    [[shot]]
    start = "1:02:30"         # or seconds: from here to the next table with a start
    strength = 0.5
    color_fix = "wavelet"

What a table does not say is as on the command line. A table with a number counts before one with a start.
"""

import difflib
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import time
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Any

from image_core.errors import MediaError
from image_core.options.upscale import UpscaleOptions
from image_core.storage.text import parse_toml, read_text
from osediff_video.options.parsing import parse_time
from osediff_video.options.specs import option_specs
from osediff_video.options.video import VideoOptions

PER_SCENE = {spec.name: spec for spec in option_specs() if spec.per_scene}
KEYS = ("number", "start", *PER_SCENE)


@dataclass(frozen=True)
class ShotSettings:
    """Hold one table of the file. Either number, from 1, or start_s, in seconds from the first frame.

    given: the options that it sets, by name; the others are as on the command line.
    """

    number: int | None = None
    start_s: Fraction | None = None
    given: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @property
    def label(self) -> str:
        return f"--shots, number {self.number}" if self.number else f"--shots, start {float(self.start_s or 0):g} s"

    def apply(self, images: UpscaleOptions, video: VideoOptions) -> tuple[UpscaleOptions, VideoOptions]:
        """Return both kinds of options with the settings of the table. Raises MediaError for invalid combinations."""
        try:
            return self.images(images), self.video(video)
        except ValueError as error:
            raise MediaError(f"{self.label}: {error}") from error

    def images(self, options: UpscaleOptions) -> UpscaleOptions:
        """Return `options` with the settings of the table. Raises ValueError for invalid values or combinations.

        A prompt is all that the shot's images are told, without tags.
        """
        changes = self.given_for(UpscaleOptions)
        if "prompt" in changes:
            changes["prompt_mode"] = "fixed"
        return replace(options, **changes)

    def video(self, options: VideoOptions) -> VideoOptions:
        """Return the settings of the video with those of the table. Raises ValueError."""
        changes = self.given_for(VideoOptions)
        options = replace(options, **changes) if changes else options
        for name in changes:
            for other, value in PER_SCENE[name].ignored_if.items():
                if other not in changes and hasattr(options, other) and getattr(options, other) == value:
                    raise ValueError(f"{name} does nothing with --{other.replace('_', '-')} {value}")
        return options

    def given_for(self, owner: type) -> dict[str, Any]:
        return {name: value for name, value in self.given.items() if PER_SCENE[name].owner is owner}


def read_shot_list(path: Path) -> tuple[ShotSettings, ...]:
    """Return the tables in the file's order. Raises MediaError that says where the mistake is."""
    try:
        values = parse_toml(read_text(path), Decimal)
    except FileNotFoundError as error:
        raise MediaError(f"{path}: no such file; expected per-scene settings in TOML") from error
    except (OSError, ValueError) as error:
        raise MediaError(f"{path}: not readable as TOML: {error}") from error
    for key in values.keys() - {"shot"}:
        raise MediaError(f"{path}: unknown key {key!r}; expected tables [[shot]]")
    tables = values.get("shot", [])
    if not tables or not isinstance(tables, list) or not all(isinstance(table, dict) for table in tables):
        raise MediaError(f"{path}: expected one or more tables [[shot]]")
    try:
        shots = tuple(parsed(table, f"table {number}") for number, table in enumerate(tables, 1))
    except ValueError as error:
        raise MediaError(f"{path}: {error}") from error
    for place in ("number", "start_s"):
        places = [value for shot in shots if (value := getattr(shot, place)) is not None]
        if (twice := next((value for value, count in Counter(places).items() if count > 1), None)) is not None:
            shown = twice if place == "number" else f"{float(twice):g}"  # a number can be too large for a float
            raise MediaError(f"{path}: two tables have the {place.removesuffix('_s')} {shown}")
    return shots


def parsed(table: dict[str, Any], where: str) -> ShotSettings:
    """Parse one table. Raises ValueError for unknown keys, values of another type or out of range."""
    for key in table:
        if key not in KEYS:
            near = difflib.get_close_matches(key, KEYS, 1)
            hint = f"did you mean {near[0]!r}?" if near else f"known are {', '.join(KEYS)}"
            raise ValueError(f"{where} has the unknown key {key!r}; {hint}")
    if type(table.get("number", 1)) is not int:
        raise ValueError(f"{where}: number must be a whole number, got {table['number']!r}")
    if type(table.get("start", 0)) not in (str, int, Decimal, time):
        raise ValueError(f'{where}: start must be a time, such as 90 or "1:30", got {table["start"]!r}')
    if ("number" in table) == ("start" in table):
        raise ValueError(f"{where} must have either number or start, which say where it holds")
    if table.get("number", 1) < 1:
        raise ValueError(f"{where}: scenes are numbered from 1, got {table['number']}")
    try:
        start_s = parse_time(str(table["start"])) if "start" in table else None
        given = {name: PER_SCENE[name].parse(value) for name, value in table.items() if name in PER_SCENE}
        shot = ShotSettings(table.get("number"), start_s, given)
        # the guidance that a negative prompt needs may come from the command line
        shot.images(UpscaleOptions(guidance=2.0))
        replace(VideoOptions(), **shot.given_for(VideoOptions))
    except (ValueError, OverflowError) as error:
        raise ValueError(f"{where}: {error}") from error
    return shot
