"""Save the settings of the web UI as preset files, which `--preset-file` reads too."""

import json
import re
from pathlib import Path

import platformdirs

from cli.web_ui.form import offered_options
from cli.web_ui.request import Request
from image_core.storage.files import write_whole
from osediff_video import Encoding, Preset, PresetError, UpscaleOptions, VideoOptions, read_preset

SAVED = "saved:"
"""Begins the value of a saved preset in the list. It only fills in the controls, so no job depends on its file."""

TABLES = {"image": UpscaleOptions, "video": VideoOptions, "encoding": Encoding}
LONGEST_NAME = 60
NOT_PORTABLE = re.compile(r'[\\/:*?"<>|]|^\.|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)', re.IGNORECASE)


def get_presets_folder() -> Path:
    return platformdirs.user_config_path("osediff", appauthor=False) / "presets"


def read_saved_presets() -> tuple[dict[str, Preset], list[str]]:
    """Return the saved presets by name, and a message for each file that cannot be read."""
    presets, errors = {}, []
    for path in sorted(get_presets_folder().glob("[!.]*.toml")):
        try:
            presets[path.stem] = read_preset(path)
        except PresetError as error:
            errors.append(str(error))
    return presets, errors


def save_preset(name: str, request: Request, overwrite: bool = False) -> Path:
    """Write the settings of a request and return the file. Raises PresetError, ValueError or OSError."""
    if not 0 < len(name) <= LONGEST_NAME or not name.isprintable() or NOT_PORTABLE.search(name):
        raise PresetError(f'Enter a plain file name of up to {LONGEST_NAME} characters, without \\ / : * ? " < > |')
    path = get_presets_folder() / f"{name}.toml"
    text = format_preset(name, request)
    if path.exists() and not overwrite:
        raise PresetError("A preset of this name already exists; enter another name")
    path.parent.mkdir(parents=True, exist_ok=True)
    write_whole(path, text)
    return path


def format_preset(name: str, request: Request) -> str:
    """Return the settings of a request as TOML. Raises ValueError."""
    request.image_options(), request.video_options(), request.encoding()  # these check more than `values` does
    values = request.values() | {"scale": request.scale}
    specs = [spec for spec in offered_options().values() if spec.in_presets and values[spec.name] is not None]
    lines = [format_setting("summary", name), format_setting("model", request.model)]
    for table, owner in TABLES.items():
        lines += ["", f"[{table}]"]
        lines += [format_setting(spec.name, values[spec.name]) for spec in specs if spec.owner is owner]
    return "\n".join([*lines, ""])


def format_setting(key: str, value: object) -> str:
    return f"{key} = {json.dumps(value, ensure_ascii=False, default=str)}"  # TOML reads the scalars of JSON
