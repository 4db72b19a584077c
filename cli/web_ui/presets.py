"""Save the settings of the web UI as preset files, which `--preset-file` reads too."""

import json
import re
from pathlib import Path
from typing import Any

import platformdirs

from cli.web_ui.form import OWN_CONTROLS, PREFIX, control_name, offered_options, unset_value
from cli.web_ui.request import NO_PRESET, Request, preset_values
from image_core.storage.files import write_whole
from osediff_video import Encoding, Preset, PresetError, UpscaleOptions, VideoOptions, preset_names, read_preset
from osediff_video.workflow.restore.settings import read_bundled_preset

SAVED = "saved:"
"""Begins the value of a saved preset in the list."""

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


def find_preset(name: str) -> Preset:
    """Return a preset by its value in the list. Raises PresetError."""
    if name == NO_PRESET:
        return Preset(NO_PRESET)
    if name in preset_names():
        return read_bundled_preset(name)
    path = get_presets_folder() / f"{name.removeprefix(SAVED)}.toml"
    if not name.startswith(SAVED) or path.parent != get_presets_folder() or not path.is_file():
        raise PresetError(f"Preset {name.removeprefix(SAVED)!r:.70} does not exist any more; choose another")
    return read_preset(path)


def list_set_controls(preset: Preset) -> list[str]:
    special = {"model": "model", "auto_size": "size"}
    return [special.get(key, control_name(key)) for key in preset.given]


def settings_of(preset: Preset) -> dict[str, Any]:
    """Return the values that a preset gives the controls."""
    video = preset.video
    specs = offered_options()
    values = {name: unset_value(specs[name]) if one is None else one for name, one in preset_values(preset).items()}
    return {
        **{name: value for name, value in values.items() if OWN_CONTROLS.get(name) == name},
        **{PREFIX + name: json_value(value) for name, value in values.items() if name not in OWN_CONTROLS},
        "model": preset.model,
        "size": video.effective_size or (f"x{preset.image.scale:g}" if "scale" in preset.given else "auto"),
        "steadiness": 0 if video.temporal == "off" else video.temporal_strength,
        "crf": "" if preset.encoding.crf is None else f"{preset.encoding.crf:g}",
    }


def json_value(value: Any) -> Any:
    return value if isinstance(value, bool | int | float) else str(value)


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
    """Return the preset and the chosen settings of a request as TOML; all else stays automatic. Raises ValueError."""
    request.image_options(), request.video_options(), request.encoding()  # these check more than `values` does
    lines = [format_setting("summary", name)]
    if request.preset != NO_PRESET:
        lines.append(format_setting("base", request.preset))
    if request.model != "auto":
        lines.append(format_setting("model", request.model))
    values = request.values()
    specs = [spec for spec in offered_options().values() if spec.in_presets and spec.name in request.chosen]
    for table, owner in TABLES.items():
        if own := [spec.name for spec in specs if spec.owner is owner]:
            lines += ["", f"[{table}]"]
            lines += [format_setting(key, "none" if values[key] is None else values[key]) for key in own]
    return "\n".join([*lines, ""])


def format_setting(key: str, value: object) -> str:
    return f"{key} = {json.dumps(value, ensure_ascii=False, default=str)}"  # TOML reads the scalars of JSON
