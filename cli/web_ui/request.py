"""Hold what a user asked for on the page, as options of the API and as the words of the equal command."""

import hashlib
import json
import os
from collections.abc import Collection
from dataclasses import asdict, dataclass, field, fields, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from cli.web_ui.folders import cache_folder, locate_personal_output
from cli.web_ui.form import OWN_CONTROLS, RESTORATION_CONTROLS, offered_options
from osediff_video import Encoding, Preset, UpscaleOptions, VideoOptions, read_preset

NO_PRESET = "none"


@dataclass(frozen=True)
class Request:
    """Hold what is asked for: a source, a target, and the controls of the page.

    source, target: absolute paths.
    is_image: the source is one image.
    preset: name of a preset, or "none"; it decides what the page has no control for.
    model: name of the model.
    size: "x2" for a scale, anything else as in `VideoOptions.size`.
    steadiness: weight of the previous frame in the temporal blend; 0 is no blend.
    deinterlace: as in `VideoOptions`.
    crf: quality of the encoder; None is the preset's, or visually lossless.
    start, end: seconds of the stretch, as decimal numbers; None is all.
    codec: as in `Encoding`; None is the preset's, or the default.
    crop: as in `VideoOptions`.
    prefilter: as in `UpscaleOptions`.
    restoration: the restoration controls and the strength, by name, unless they are at auto.
    options: any other option that the web UI offers, by the name of its field; one left out is the preset's.
    restore_into: for a job of Restore, its output folder.
    chosen: for such a job, the options that the user has set; the others are automatic.
    overwrite, is_named: for such a job, as in `restore` and `RestoreItem`.
    seconds: the estimate that was shown before the start; 0 without one.
    keeps_corrections: as in `Restorer`; False once `Planner.settle` has made them chosen options.
    """

    source: str
    target: str
    is_image: bool = False
    preset: str = NO_PRESET
    model: str = "auto"
    size: str = "x4"
    steadiness: float = VideoOptions.temporal_strength
    deinterlace: str = VideoOptions.deinterlace
    crf: float | None = None
    start: str | None = None
    end: str | None = None
    codec: str | None = None
    crop: str | None = None
    prefilter: str | None = None
    restoration: dict[str, float] = field(default_factory=dict)
    options: dict[str, Any] = field(default_factory=dict)
    restore_into: str = ""
    chosen: list[str] = field(default_factory=list)
    overwrite: bool = False
    is_named: bool = False
    seconds: float = 0.0
    keeps_corrections: bool = True

    @property
    def base(self) -> Preset:
        """Return the settings that the controls start from. Raises PresetError."""
        return Preset(NO_PRESET) if self.preset == NO_PRESET else read_preset(self.preset)

    @property
    def output(self) -> Path:
        """Return the output folder that the user chose. It has to exist; folders below it are created."""
        return Path(self.restore_into or self.target).parent

    @property
    def keeps_private(self) -> bool:
        """Return whether the result of a private source is private: near it, or in the default folder."""
        source = Path(self.source)
        if source.is_relative_to(cache_folder().resolve()):  # the permissions of a dropped file are not known
            return False
        return self.output == locate_personal_output() or source.is_relative_to(self.output)

    @cached_property
    def folders(self) -> tuple[Path, Path]:
        """Return the folders without which the job cannot run: that of the source, and the output folder."""
        return Path(self.source).parent, self.output

    @cached_property
    def key(self) -> str:
        """Return a short text that identifies the source with its settings."""
        return hashlib.sha256(os.fsencode(self.source + self.settings_key)).hexdigest()[:16]

    @property
    def settings_key(self) -> str:
        """Return a text that is equal for requests that treat their sources alike, wherever the results go."""
        places = {"source": "", "target": "", "restore_into": "", "is_image": False, "is_named": False}
        handling = {"overwrite": False, "seconds": 0, "keeps_corrections": False}
        values = asdict(self) | places | handling | {"chosen": sorted(self.chosen)}
        return json.dumps(values, sort_keys=True)

    @property
    def scale(self) -> float | None:
        """Return the scale of x2, 2x or 200%, or None where a size is asked for. Raises ValueError."""
        words = self.size.lower().replace(",", ".").replace(" ", "")
        number = words.removeprefix("x").removesuffix("x").removesuffix("%")
        if words == number or "x" in number:
            return None
        try:
            return float(number) / (100 if words.endswith("%") else 1)
        except ValueError as error:
            raise ValueError(f"size must be like x2, 1080p or 1920x1080, got {self.size[:40]!r}") from error

    def values(self) -> dict[str, Any]:
        """Return the checked value of every option that the web UI offers, by name. Raises ValueError."""
        for name in unknown_options(self.options):
            raise ValueError(f"the web UI has no option {name!r:.60}")
        base = preset_values(self.base)
        temporal = "auto" if base["temporal"] == "off" else base["temporal"]
        given = {
            "scale": self.scale or base["scale"],
            "size": None if self.scale else self.size,
            "temporal": temporal if self.steadiness else "off",
            "temporal_strength": self.steadiness or base["temporal_strength"],
            "start_s": self.start or None,
            "end_s": self.end or None,
            "crf": base["crf"] if self.crf is None else self.crf,
            "codec": self.codec or base["codec"],
            **{name: getattr(self, name) for name in ("deinterlace", "crop", "prefilter")},
            **{name: self.restoration.get(name, "auto") for name in RESTORATION_CONTROLS},
        }
        return base | {name: offered_options()[name].parse(value) for name, value in (given | self.options).items()}

    def applied_to[Options: (UpscaleOptions, VideoOptions, Encoding)](self, base: Options) -> Options:
        own = {name: value for name, value in self.values().items() if offered_options()[name].owner is type(base)}
        return replace(base, **own)

    def image_options(self) -> UpscaleOptions:
        """Return the settings of each image. Raises ValueError."""
        return self.applied_to(self.base.image)

    def video_options(self) -> VideoOptions:
        """Return the settings of the video. Raises ValueError."""
        return self.applied_to(replace(self.base.video, auto_size=False))

    def encoding(self) -> Encoding:
        """Return the settings of the encoder. Raises ValueError."""
        return self.applied_to(self.base.encoding)

    def without(self, names: Collection[str]) -> Request:
        """Return the request with these options unset."""
        return replace(
            self,
            crf=None if "crf" in names else self.crf,
            prefilter=None if "prefilter" in names else self.prefilter,
            restoration={name: value for name, value in self.restoration.items() if name not in names},
            options={name: value for name, value in self.options.items() if name not in names},
        )

    def words(self) -> list[str]:
        """Return the words of the command that does the same. Raises ValueError."""
        base = preset_values(self.base)
        words = ["osediff-video", "image" if self.is_image else "upscale", self.source, "-o", self.target]
        words += [] if self.preset == NO_PRESET else ["--preset-file", self.preset]
        words += ["--scale", f"{self.scale:g}"] if self.scale else ["--size", self.size]
        words += [] if self.model == self.base.model else ["--model", self.model]
        typed = {"start_s": self.start, "end_s": self.end}  # as decimals, not as fractions
        for name, value in self.values().items():
            spec = offered_options()[name]
            if name not in ("scale", "size") and value != base[name] and (spec.images or not self.is_image):
                words += spec.words(typed.get(name, value))
        return words


def preset_values(preset: Preset) -> dict[str, Any]:
    """Return what a preset sets each option of the web UI to, by name."""
    parts = {type(part): part for part in (preset.image, preset.video, preset.encoding)}
    return {name: getattr(parts[spec.owner], name) for name, spec in offered_options().items()}


def unknown_options(names: Collection[str]) -> list[str]:
    """Return the names that `Request.options` cannot hold."""
    return [name for name in names if name not in offered_options() or name in OWN_CONTROLS]


def from_json(values: dict[str, Any]) -> tuple[Request, list[str]]:
    """Return the request that was written, and the names of settings that are unknown here. Raises TypeError."""
    known = {one.name for one in fields(Request)}
    request = Request(**{name: value for name, value in values.items() if name in known})
    unknown = unknown_options(request.options)
    return request.without(unknown), sorted({*values.keys() - known, *unknown})
