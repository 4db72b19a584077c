"""Record what a bundled preset says, so that a release may change it without ending earlier work."""

import tomllib
from typing import Any

from osediff_video.planning import presets

UNRECORDED = {"deinterlace", "strict"}
"""A job stores its own choice for the first; the second does not change a result."""


def bundled_preset(name: str | None) -> dict[str, Any] | None:
    """Return the name and the settings of a bundled preset, by the names that a manifest compares; None for none."""
    file = presets.SHIPPED / f"{name}.toml"
    if name is None or not file.is_file():
        return None
    tables = tomllib.loads(file.read_text(encoding="utf-8"))
    encoding = tables.get("encoding", {})
    options = {key: encoding.pop(key) for key in ("crf", "preset") if key in encoding} | encoding.pop("options", {})
    settings = tables.get("image", {}) | tables.get("video", {}) | encoding
    settings |= {f"option {key}": str(value) for key, value in options.items()}
    return {"name": name, "settings": {key: value for key, value in settings.items() if key not in UNRECORDED}}
