"""Fill in what earlier releases did not record of the settings of a job or a finished result."""

import json
from collections.abc import Mapping
from typing import Any

from osediff_video.files.suffixes import FRAME_NAMES
from osediff_video.migrations.weights import replaces, to_present_names
from osediff_video.options.specs import option_specs

OPTIONS_IN_0_2_0 = frozenset({
    "scale", "prompt", "color_fix", "negative_prompt", "guidance", "strength", "adaptive", "lora_scale", "keep_tones",
    "tile_px", "tile_overlap_px", "compile", "fast", "prompt_mode", "size", "start_s", "end_s", "deinterlace",
    "keep_rotation", "temporal", "temporal_strength", "shots", "uncertainty", "draws", "seed", "flow", "cuts", "fps",
    "pipe_format", "realtime", "codec", "crf", "preset", "pix_fmt", "options", "frames",
})  # fmt: skip
"""What that release recorded; it never grows. A later option states the former behaviour in its field, as `before`."""

BEFORE_IT_EXISTED: dict[str, Any] = {"from_preset": None} | {
    spec.name: json.loads(json.dumps(spec.before, default=str))
    for spec in option_specs()
    if spec.recorded and spec.name not in OPTIONS_IN_0_2_0
}
"""Settings added since 0.2.0, each with the value that gives the former behaviour; also new ones of `EncoderPlan`."""

ADDED_IN_0_2_0 = {"compile": False, "fast": False, "realtime": False, "frames": FRAME_NAMES}

RELEASED_PRESETS: dict[str, dict[str, Any]] = {
    "animation": {"keep_tones": True, "temporal_strength": 0.4, "option crf": "16"},
    "archive": {"scale": 2.0, "adaptive": True, "keep_tones": True, "temporal": "off", "option crf": "10"},
    "dvd": {"scale": 2.0, "keep_tones": True, "temporal_strength": 0.7, "option crf": "17"},
    "film-scan": {"scale": 2.0, "strength": 0.8, "keep_tones": True, "temporal_strength": 0.3, "option crf": "14"},
    "phone": {"scale": 2.0, "adaptive": True, "temporal_strength": 0.7, "option crf": "18"},
    "vhs": {"scale": 2.0, "color_fix": "wavelet", "temporal_strength": 0.8, "option crf": "19"},
    "web": {"strength": 1.0, "temporal_strength": 0.7, "option crf": "20"},
}
"""The bundled presets up to 0.4.0, as `job.preset.bundled_preset` returns them. Later jobs record their preset."""

FORMER_ANIMATION = {"deinterlace": "off", "temporal_strength": 0.4}
"""Identifies jobs of the preset animation up to 0.3.0, when it did not deinterlace."""

FORMER_DEFAULTS = {"strength": 1.0, "temporal": "pixel", "temporal_strength": 0.6, "deinterlace": "on"}
"""Values that the user need not have chosen up to 0.2.0: defaults, and what the presets vhs and dvd said."""

FORMER_CRF = {"libx264": 16, "libx265": 18, "libsvtav1": 20, "libvpx-vp9": 20}
"""The default CRF up to 0.3.0, by codec."""

CONTROLS_OF_FAST = ("denoise", "deblur", "dehalo", "deblock")
"""What lite-x2-fast turns off by itself."""


def migrate_manifest(
    stored: Mapping[str, Any], asked: Mapping[str, Any], digests: Mapping[str, str]
) -> tuple[dict[str, Any], list[str]]:
    """Return the settings, the computation and the list of defaulted settings in today's form, and notes on them.

    asked, digests: from the manifest of the present command. They tell which preset and model an old record means.
    """
    recorded = stored["settings"]
    missing = {name: value for name, value in (ADDED_IN_0_2_0 | BEFORE_IT_EXISTED).items() if name not in recorded}
    settings = recorded | missing
    settings.pop("detection", None)
    if settings.get("deinterlace") == "found":
        settings["deinterlace"] = "auto"
    if "tv" in missing:  # `restore` asks for it, and resumes jobs that began without it
        settings["tv"] = asked.get("tv", False)
    usual = {*stored["usual"], *missing} - {"detection", "tv"}
    if settings.get("deinterlace") == "auto":
        usual.add("deinterlace")
    if settings["compile"] is False:  # the default up to 0.12.0
        usual.add("compile")
    # Up to 0.12.0 the default was 1, and `--deblur auto` lowered it. A command that names the 1 still finds its work.
    if settings["strength"] == 1 and "strength" in usual and settings["deblur"] == "auto":
        settings["strength"] = 1.0 if asked.get("strength") == 1 else "auto"
    if "from_preset" in missing:
        if FORMER_ANIMATION.items() <= recorded.items():
            usual.add("deinterlace")
        if (name := (asked.get("from_preset") or {}).get("name")) in RELEASED_PRESETS:
            settings["from_preset"] = {"name": name, "settings": RELEASED_PRESETS[name]}
            usual.remove("from_preset")

    computation = dict(stored["computation"])
    model = recorded.get("model", "")
    if " openvino" in model:
        computation.pop("kernel", None)  # so that the default backend takes over
    if model:
        settings["model"] = to_present_names(model, digests)
    notes = []
    present = asked.get("model", "")
    # in 0.7.0, the last release without `fidelity`, the name fast stood for another model
    was_fast = "fidelity" in missing and model.startswith("lite-x2-fast ") and present.startswith("lite-x2-small ")
    if was_fast:
        usual.update(CONTROLS_OF_FAST)
    if replaces(present, settings.get("model", ""), any_digest=was_fast):
        settings["model"] = present
        name = present.partition(" ")[0]
        notes.append(f"{name} has new weights: the finished frames are kept, and the rest may look different")
    return {"settings": settings, "computation": computation, "usual": sorted(usual)}, notes


def guess_usual(settings: Mapping[str, Any]) -> list[str]:
    """Guess from the values of a job up to 0.2.0 which settings and encoder options the user left at their defaults."""
    defaults = [(spec.name, json.loads(json.dumps(spec.default, default=str))) for spec in option_specs()]
    names = [name for name, value in (*defaults, *FORMER_DEFAULTS.items()) if (name, value) in settings.items()]
    crf = f"{FORMER_CRF.get(settings['codec'], '')}"
    options = [f"option {name}" for name, value in settings["options"] if name != "crf" or value == crf]
    return [*names, *options, "codec", "pix_fmt", "frames"]
