"""Combine a preset, automatic choices and the user's options, as a job's options and as a command."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, lru_cache
from typing import Any

from image_core.models.catalogue import name_tier
from image_core.options.upscale import UpscaleOptions
from osediff_video.options.encoding import Encoding
from osediff_video.options.specs import option_specs
from osediff_video.options.video import VideoOptions
from osediff_video.planning.presets import Preset, read_preset

SPECS = {spec.name: spec for spec in option_specs()}
DEFAULT_MODEL = "auto-crisp"  # unlike auto, it never takes a diffusion model that may change a likeness
MODEL = "model"  # its name among the options, although it has no spec
MODEL_FLAG = "--model"
NO_PRESET = Preset("")

read_bundled_preset = cache(read_preset)
replace_once: Any = lru_cache(64, typed=True)(replace)  # options are checked when built, and photographs share them


@dataclass(frozen=True)
class Settings:
    """Hold the settings of one file. values: by the names of options; they override the preset.

    crops_photos: False where the crop is meant for the videos among the sources.
    """

    preset: Preset = NO_PRESET
    model: str | None = None
    values: Mapping[str, Any] = field(default_factory=dict)
    crops_photos: bool = True

    def check(self) -> None:
        """Raise ValueError for an unknown option or a wrong value."""
        if unknown := sorted(self.values.keys() - SPECS.keys()):
            raise ValueError(f"settings: unknown option {unknown[0]!r}; option_specs() lists them")
        for base in (self.preset.image, self.preset.video, self.preset.encoding):
            replace(base, **self.select_values(base))

    def names(self, option: str) -> bool:
        return option in self.chosen or option in self.preset.given

    @cached_property
    def chosen(self) -> dict[str, Any]:
        """Return the values, with the model if there is one."""
        return {**self.values, MODEL: self.model} if self.model else dict(self.values)

    @cached_property
    def unnamed(self) -> frozenset[str]:
        """Return the options that are left to the automatic choices."""
        return frozenset(name for name in SPECS if not self.names(name))

    def complete(self, automatic: Mapping[str, Any], preset: str | None = None) -> Settings:
        """Return the settings with automatic choices for whatever they leave open.

        preset: a bundled one, for use unless another was chosen. A user's own file then overrides it, as options do.
        """
        values = {name: value for name, value in automatic.items() if not self.names(name)} | dict(self.values)
        model = values.pop(MODEL, self.model)
        if preset is None or self.preset.video.from_preset:
            return replace(self, model=model, values=values)
        return Settings(read_bundled_preset(preset), model or self.model_name, self._list_preset_values() | values)

    def select_for(self, is_photo: bool) -> Settings:
        """Return the settings for one kind of file."""
        if not is_photo or self.crops_photos or self.video.crop is None:
            return self
        values = {name: value for name, value in self.values.items() if name != "crop"}
        return replace(self, values=values | {"crop": None} if self.preset.video.crop else values)

    def keep(self, corrections: Mapping[str, Any], is_photo: bool) -> Settings:
        """Return the settings for one file, with those of its own corrections that they leave open."""
        return replace(self.select_for(is_photo), crops_photos=True).complete(corrections)

    def _list_preset_values(self) -> dict[str, Any]:
        """Return what the preset sets and no option has displaced, as a size displaces a scale."""
        effective = vars(self.image) | vars(self.video) | vars(self.encoding)
        left_out = {"model", "auto_size", "scale"} if self.video.size else {"model", "auto_size"}
        given = self.preset.given
        return {name: value for name, value in given.items() if name not in left_out and effective[name] == value}

    def select_values(self, base: object) -> dict[str, Any]:
        return {name: value for name, value in self.values.items() if SPECS[name].owner is type(base)}

    def apply_to[Options: (UpscaleOptions, VideoOptions, Encoding)](self, base: Options) -> Options:
        own = self.select_values(base)
        if isinstance(base, Encoding):  # it holds a dict, so it is no key
            return replace(base, **own) if own else base
        return replace_once(base, **own)

    @property
    def model_name(self) -> str:
        return self.model or self.preset.given.get("model", DEFAULT_MODEL)

    @cached_property
    def image(self) -> UpscaleOptions:
        return self.apply_to(self.preset.image)

    @cached_property
    def video(self) -> VideoOptions:
        if self.values.keys() & {"scale", "size"}:
            return self.apply_to(replace_once(self.preset.video, size=None, auto_size=False))
        return self.apply_to(self.preset.video)

    @cached_property
    def encoding(self) -> Encoding:
        if "crf" in self.values:
            return self.apply_to(replace(self.preset.encoding, bitrate=None))
        return self.apply_to(self.preset.encoding)

    def compute_fingerprint(self, is_photo: bool) -> str:
        """Return a hash of what was given for this kind of file."""
        given = {**self.preset.given, **self.values}
        given.pop("allow_damaged", None)  # it accepts a result, and does not ask for another
        if is_photo and self.select_for(is_photo).video.crop is None:
            given.pop("crop", None)  # the same result as if none had been given
        values = {name: given[name] for name, spec in SPECS.items() if name in given and (spec.images or not is_photo)}
        text = json.dumps([self.model_name, values], sort_keys=True, default=str)
        return hashlib.sha256(text.encode()).hexdigest()[:16]

    def list_given(self) -> list[str]:
        """Return the options with which a user asks for these settings."""
        words = ["--preset-file", self.preset.name] if self.preset.name else []
        words += ["--model", name_tier(self.model)] if self.model else []
        return words + [word for name, value in self.values.items() for word in list_words(name, value)]

    def list_arguments(self, is_photo: bool) -> list[str]:
        """Return the options of the command that has these settings."""
        words = ["--preset-file", self.preset.name] if self.preset.name else []
        if self.model_name != self.preset.model:
            words += ["--model", name_tier(self.model_name)]
        for name, value in self.values.items():
            spec = SPECS[name]
            if is_photo and not spec.images and name != "strict":
                continue
            if name in ("scale", "options") or value != self.preset.given.get(name, spec.default):
                words += list_words(name, value)
        return words


def list_words(name: str, value: Any) -> list[str]:
    spec = SPECS[name]
    if name == "options":
        return [f"{spec.flag}={key}={setting}" for key, setting in value.items()]
    if name == "fast":  # which has no flag
        return []
    return spec.words(value)
