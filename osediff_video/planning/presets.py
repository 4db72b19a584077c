"""Read presets: settings for one kind of material, in small TOML files that come with the package or are a user's own.

summary = "Tapes at home"
base = "vhs"              # a bundled preset, which this one overrides
model = "lite-faithful"

[image]                   # as of UpscaleOptions
strength = 0.8

[video]                   # as of VideoOptions
deinterlace = "on"

[encoding]                # as of Encoding
crf = 18
"""

import difflib
import re
import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from image_core.errors import PresetError
from image_core.options.arguments import check_arguments
from image_core.options.spec import OptionSpec, specs_of
from image_core.options.upscale import UpscaleOptions
from image_core.storage.text import parse_toml, read_text
from osediff_video.migrations.preset_files import migrate_preset
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions

SHIPPED = Path(__file__).parent / "preset_files"
TABLES: dict[str, type] = {"image": UpscaleOptions, "video": VideoOptions, "encoding": Encoding}
SPECS = {table: {spec.name: spec for spec in specs_of(kind)} for table, kind in TABLES.items()}
OUTSIDE_TABLES = ("summary", "model", "base")


@dataclass(frozen=True)
class Preset:
    """Hold the settings that suit one kind of material.

    name: the name of one that comes with the package, or the path of the file.
    summary: what it is for, in a sentence.
    model: name or folder of the model, as in `load_upscaler`.
    image: settings for each image.
    video: input and temporal settings.
    encoding: settings of the encoder.
    given: what the file and its base say, by the names of those settings; everything else is a default.
    """

    name: str
    summary: str = ""
    model: str = "auto"
    image: UpscaleOptions = field(default_factory=UpscaleOptions)
    video: VideoOptions = field(default_factory=VideoOptions)
    encoding: Encoding = field(default_factory=Encoding)
    given: Mapping[str, Any] = field(default_factory=dict)


def preset_names() -> list[str]:
    """Return the names of the presets that come with the package."""
    return sorted(path.stem for path in SHIPPED.glob("*.toml"))


def preset_path(name: str | Path) -> Path:
    """Return the file of a preset: an own file by its path, or one of the package by its name. Raises PresetError."""
    path = Path(name)
    if path.is_file():
        return path
    if str(name).lower() in preset_names():
        return SHIPPED / f"{str(name).lower()}.toml"
    near = difflib.get_close_matches(str(name), preset_names(), 1)
    hint = f"did you mean {near[0]!r}?" if near else f"expected a TOML file, or one of {', '.join(preset_names())}"
    raise PresetError(f"{name}: no such preset; {hint}")


def preset_text(name: str | Path) -> str:
    """Return the text of a preset, whose comments explain each setting. Raises PresetError."""
    path = preset_path(name)
    try:
        return read_text(path)
    except (OSError, ValueError) as error:
        raise PresetError(f"{path}: cannot be read: {error}") from error


@check_arguments
def read_preset(name: str | Path) -> Preset:
    """Read a preset that comes with the package, by its name, or an own TOML file.

    name: such as "vhs", or the path of a file.

    Raises PresetError that names the key that is unknown or wrong.
    """
    path, text = preset_path(name), preset_text(name)
    try:
        values = parse_toml(text)
    except ValueError as error:
        raise PresetError(f"{path}: not readable as TOML: {error}{explain_pasted_character(text, error)}") from error
    preset = Preset(str(name))
    given: dict[str, Any] = {}
    bundled = path.stem if path.parent == SHIPPED else None
    if "base" in values:
        bundled = values.pop("base")
        values = add_base(values, bundled, path)
    for key, value in migrate_preset(values).items():
        if key in OUTSIDE_TABLES:
            if not isinstance(value, str):
                raise PresetError(f"{path}: {key} must be a string, got {value!r:.60}")
            is_auto = key == "model" and value.lower() in ("auto", "auto-crisp", "auto-faithful")
            words: dict[str, Any] = {key: value.lower() if is_auto else value}
            preset = replace(preset, **words)
        elif key not in TABLES:
            raise PresetError(f"{path}: unknown key {key!r}; {advice(key, [*OUTSIDE_TABLES, *TABLES])}")
        elif not isinstance(value, dict):
            raise PresetError(f"{path}: {key} must be a table, [{key}], got {value!r:.60}")
        else:
            try:
                settings = read_table(value, SPECS[key], path.parent)
                preset = replace(preset, **{key: TABLES[key](**settings)})
            except (ValueError, OverflowError) as error:
                raise PresetError(f"{path}: [{key}]: {error}") from error
            given |= settings
    preset = replace(preset, video=replace(preset.video, from_preset=bundled))
    model = {"model": preset.model} if "model" in values else {}
    return replace(preset, given=model | given)


def add_base(values: dict[str, Any], base: object, path: Path) -> dict[str, Any]:
    """Return the TOML values of a file on top of those of a bundled preset. Raises PresetError."""
    if base not in preset_names():
        raise PresetError(f"{path}: base must be one of {', '.join(preset_names())}, got {base!r:.60}")
    inherited = parse_toml(read_text(SHIPPED / f"{base}.toml"))
    tables = {key: table for key, table in values.items() if key in TABLES and isinstance(table, dict)}
    if "scale" in tables.get("image", {}):
        inherited["video"].pop("auto_size", None)
    return inherited | values | {key: inherited.get(key, {}) | table for key, table in tables.items()}


def explain_pasted_character(text: str, error: ValueError) -> str:
    """Return a clause that names a character outside ASCII in the word at which parsing failed."""
    place = re.search(r"at line (\d+), column (\d+)", str(error))
    if place is None:
        return ""
    line = text.split("\n")[int(place[1]) - 1]
    word = line[int(place[2]) - 1 :].partition(" ")[0]
    character = next((one for one in word if not one.isascii()), None)
    if character is None:
        return ""
    name = unicodedata.name(character, "control character").lower()
    return f"; there is a {name} (U+{ord(character):04X}), as in pasted text: retype it"


def read_table(table: Mapping[str, Any], specs: Mapping[str, OptionSpec], folder: Path) -> dict[str, Any]:
    """Return the settings of one table. folder: where a relative path of weights begins. Raises ValueError."""
    for key in table:
        if key not in specs:
            known = [name for name, spec in specs.items() if spec.in_presets]
            raise ValueError(f"unknown key {key!r}; {advice(key, known)}")
        if not specs[key].in_presets:
            raise ValueError(f"{key} is a matter of a single run; give it on the command line")
    settings = {key: parsed(specs[key], value) for key, value in table.items()}
    if settings.get("flow", "dis") not in ("dis", "raft"):
        settings["flow"] = str(folder / settings["flow"])
    if settings.get("faces") and (folder / settings["faces"]).is_file():
        settings["faces"] = str(folder / settings["faces"])
    if settings.get("cuts", "auto") not in ("auto", "off"):
        raise ValueError(f"cuts must be 'auto' or 'off', got {settings['cuts']!r:.60}")
    return settings


def parsed(spec: OptionSpec, value: Any) -> Any:
    """Return a value of TOML as its field holds it. Raises ValueError."""
    if spec.name == "options":
        if isinstance(value, dict) and all(isinstance(item, str | int | float) for item in value.values()):
            return {key: str(item) for key, item in value.items()}
        raise ValueError(f"options must be a table of the encoder's options, got {value!r:.60}")
    return value if spec.name == "bitrate" and type(value) is int else spec.parse(value)


def advice(key: str, known: list[str]) -> str:
    """Return where an unknown key belongs, or what may have been meant by it. A flag's name counts as its key."""
    if key in OUTSIDE_TABLES:
        return "it belongs at the top of the file, before the first table"
    for table, specs in SPECS.items():
        for spec in specs.values():
            if key.replace("_", "-") in (spec.name.replace("_", "-"), spec.flag[2:]):
                if not spec.in_presets:
                    return "it is a matter of a single run; give it on the command line"
                return f"{'it belongs' if key == spec.name else f'write {spec.name}'} under [{table}]"
    near = difflib.get_close_matches(key, known, 1)
    return f"did you mean {near[0]!r}?" if near else f"known are {', '.join(known)}"
