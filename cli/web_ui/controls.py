"""Resolve the values that a user has set on top of a preset, and tell whose each one is.

A browser sends only the user's own values. What neither they nor the preset set is left to the plan.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import Any, Literal

from cli.web_ui.form import PREFIX, RESTORATION_CONTROLS, offered_options
from cli.web_ui.presets import SAVED, find_preset, list_set_controls, settings_of
from cli.web_ui.request import NO_PRESET, Request

BOOLEANS = {"true": True, "false": False}

Origin = Literal["user", "preset", "automatic", "earlier"]


@dataclass(frozen=True)
class Controls:
    """Hold the values of the web UI's controls; an empty text is the default.

    preset: the bundled one, which a saved one may build on.
    container, image_format: extension of the output, for a video and for an image.
    start, end: the selection on the timeline, in seconds. only_stretch: upscale the selection alone.
    options: as in `Request`. folder: of the output.
    chosen: the controls that override the bundled preset and the automatic choices.
    """

    preset: str = NO_PRESET
    model: str = "auto"
    size: str = "auto"
    steadiness: float = Request.steadiness
    deinterlace: str = Request.deinterlace
    crf: str = ""
    name: str = ""
    only_stretch: bool = False
    start: float | None = None
    end: float | None = None
    codec: str = ""
    container: str = ""
    image_format: str = ""
    crop: str = ""
    prefilter: str = ""
    denoise: str = "auto"
    deblur: str = "auto"
    dehalo: str = "auto"
    deblock: str = "auto"
    strength: str = "auto"
    options: dict[str, Any] = field(default_factory=dict)
    folder: str = ""
    chosen: frozenset[str] = frozenset()

    @property
    def restoration(self) -> dict[str, float]:
        """Return the restoration controls that are set to a number. Raises ValueError."""
        values = {name: offered_options()[name].parse(getattr(self, name)) for name in RESTORATION_CONTROLS}
        return {name: value for name, value in values.items() if value != "auto"}


class Resolved:
    """Hold the value of every control, and the origin of those that are not at their default.

    sent: the user's values. Raises PresetError.
    """

    def __init__(self, sent: Mapping[str, Any]) -> None:
        listed = sent.get("preset") or NO_PRESET
        preset = find_preset(listed)
        self.base = preset.video.from_preset or NO_PRESET
        self.is_saved = listed.startswith(SAVED)
        self.usual = settings_of(preset) | {"container": "", "image_format": "", "preset": listed}
        if not self.is_saved:
            self.usual["model"] = "auto"  # the plan names the model that this stands for
        own = {name: value for name, value in sent.items() if value is not None and not self._leaves_open(name, value)}
        self.values = self.usual | own
        self.origins: dict[str, Origin] = dict.fromkeys(list_set_controls(preset), "preset")
        for name in own:
            self.origins[name] = "user"

    def _leaves_open(self, name: str, value: Any) -> bool:
        return value == "auto" == self.usual.get(name)

    def add_automatic(self, automatic: Mapping[str, Any]) -> None:
        """Fill in what the plan has chosen."""
        for name, value in automatic.items():
            if name not in self.origins and value != self.values[name]:
                self.values[name] = value
                self.origins[name] = "automatic"

    def add_earlier(self, inherited: Mapping[str, Any]) -> None:
        """Fill in what comes from an earlier result."""
        for name, value in inherited.items():
            self.values[name] = value
            self.origins[name] = "earlier"

    def describe(self) -> dict[str, Any]:
        return {"values": self.values, "origins": self.origins}

    def build_controls(self) -> Controls:
        """Return the values in their types; a form sends numbers as text. Raises ValueError."""
        values = self.values | {"preset": self.base}
        kinds: dict[str, Any] = {
            one.name: float if one.default is None else type(one.default)
            for one in fields(Controls)
            if one.name not in ("options", "chosen")
        }
        typed = {name: kind(values[name]) for name, kind in kinds.items() if name in values}
        # a saved preset counts as the user's values, so that no job depends on its file
        overriding = (name for name, origin in self.origins.items() if origin == "user" or self.is_saved)
        chosen = frozenset(name for name in overriding if values.get(name, "") != "")
        options = {
            name.removeprefix(PREFIX): parse_option(values[name]) for name in sorted(chosen) if name.startswith(PREFIX)
        }
        return Controls(**typed, options={name: value for name, value in options.items() if value != ""}, chosen=chosen)


def parse_option(value: Any) -> Any:
    return BOOLEANS.get(value, value.strip()) if isinstance(value, str) else value


def controls_from(sent: Mapping[str, Any]) -> Controls:
    """Return the controls for the values that a browser sent. Raises ValueError or PresetError."""
    return Resolved(sent).build_controls()
