"""Describe the setup, plans, previews and jobs for the web UI, in the types of JSON."""

import os
import re
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from humanize import naturalsize

from cli.units import clock
from cli.web_ui.controls import Resolved
from cli.web_ui.folders import Folders
from cli.web_ui.form import form
from cli.web_ui.model_rows import list_choices
from cli.web_ui.presets import SAVED, get_presets_folder, list_set_controls, read_saved_presets
from cli.web_ui.request import NO_PRESET
from osediff_video import (
    ImagePlan,
    Preset,
    Preview,
    VideoPlan,
    list_models,
    preset_names,
    read_preset,
    summarize,
)
from osediff_video.options.control_wording import UNUSED_CRF, name_controls
from osediff_video.options.model_labels import label_model

BROWSER_VIDEOS = (".mp4", ".m4v", ".mov", ".mkv", ".webm")
"""Containers that a browser may play, depending on the codec."""


def setup_facts(folders: Folders, largest_upload: int) -> dict[str, Any]:
    """Return what the web UI offers when it loads."""
    models = list_models()
    usable = [model for model in models if model.installed and not (model.damage or model.unavailable)]
    files = folders.model_files()
    limit = naturalsize(largest_upload)
    return {
        **describe_presets(),
        "defaults": Resolved({}).values,
        "models": [*list_choices(models), *files],
        "prefilters": [
            (label_model("lite-x2"), "lite-x2"),
            *((label_model(model.name), model.name) for model in usable if model.scale == 1),
            *files,
        ],
        "controls": [asdict(control) | {"help": name_controls(control.help)} for control in form().values()],
        "folder": str(folders.roots[0]),
        "files": folders.names(),
        "output": str(folders.output),
        "home": str(Path.home().resolve()) if folders.is_personal else None,
        "largest_upload": largest_upload,
        "limit": f"Up to {limit} each. For larger files, open their folder or enter their path.",
        "too_large": f"is larger than {limit}. Open it by its path instead.",
    }


def describe_presets() -> dict[str, Any]:
    """Return the bundled and the saved presets. `sets` names the controls that the file of one mentions."""
    saved, errors = read_saved_presets()
    bundled = [Preset(NO_PRESET, "Auto"), *map(read_preset, preset_names())]
    named = [(one.name, one.summary.partition(":")[0], one) for one in bundled]
    named += [(SAVED + name, name, one) for name, one in saved.items()]
    presets = [
        {
            "name": name,
            "label": label,
            "saved": name.startswith(SAVED),
            "sets": list_set_controls(preset),
            "rotate": preset.video.rotate,
        }
        for name, label, preset in named
    ]
    return {"presets": presets, "preset_errors": errors, "presets_folder": str(get_presets_folder())}


def plan_facts(plan: VideoPlan | ImagePlan, preset: str, folders: Folders, notes: Sequence[str] = ()) -> dict[str, Any]:
    """Return the formats, streams and warnings of a plan. preset: the one that is chosen. notes: further ones."""
    facts = image_facts(plan) if isinstance(plan, ImagePlan) else video_facts(plan, preset)
    warnings = plan.notes if isinstance(plan, ImagePlan) else plan.warnings
    routine = [one for one in (*notes, *plan.notes) if one not in warnings]
    lists = {"warnings": [*facts["warnings"], *warnings], "notes": routine}
    shown = {name: [sentence(text) for text in word_notes(texts, folders)] for name, texts in lists.items()}
    return facts | shown | {"name": plan.target.name}


def word_notes(notes: Sequence[str], folders: Folders) -> list[str]:
    """Return notes as the web UI shows them."""
    return [shortened(note, folders) for note in notes if not UNUSED_CRF.match(note)]


def sentence(text: str) -> str:
    """Capitalize a text, unless it begins with the name of a file or a model."""
    return text[0].upper() + text[1:] if text.partition(" ")[0].rstrip(":,").isalpha() else text


def image_facts(plan: ImagePlan) -> dict[str, Any]:
    """Return the part of `plan_facts` that is particular to an image."""
    height, width = plan.source_size
    return {
        "is_image": True,
        "source_format": f"{width}x{height}, {plan.source.suffix[1:].upper()}",
        "output_format": f"{plan.width}x{plan.height}, {plan.target.suffix[1:].upper()}",
        "streams": [("Image", f"{plan.bit_depth} bit{', with alpha' if plan.alpha else ''}")],
        "warnings": [],
    }


def video_facts(plan: VideoPlan, preset: str) -> dict[str, Any]:
    """Return the part of `plan_facts` that is particular to a video."""
    info, summary = plan.info, summarize(plan)
    length = f", {clock(info.duration_s)}" if info.duration_s else ""
    container = f" {plan.suffix[1:].upper()}" if plan.is_video else ""
    others = [stream for stream in plan.streams if stream.action != "upscale"]
    streams = [("Video", f"{info.pix_fmt} becomes {plan.encoder.pix_fmt}")]
    streams += [(stream.kind.capitalize(), f"{stream.codec} {stream.fate}") for stream in others]
    warnings = ["the output is larger than 4K, which is slow; Resolution Auto stays within 4K"] * summary.above_4k
    whole = f" of {info.window.width}x{info.window.height}" if info.window else ""
    suggests = summary.preset and preset == NO_PRESET
    return {
        "is_image": False,
        "source_format": f"{summary.source}{whole}, {summary.source_codec}{length}",
        "output_format": f"{summary.output}, {summary.codec}{container}, {float(plan.encoder.rate):.4g}\u00a0fps",
        "streams": streams,
        "warnings": warnings + [str(stream) for stream in others if stream.lossy],
        "suggestion": {"preset": summary.preset, "text": f"Looks like {summary.detected}."} if suggests else None,
        "has_bars": summary.has_bars,
        "likely_aspect": summary.likely_aspect,
        "may_play": plan.path.suffix.lower() in BROWSER_VIDEOS,
        "crf": dict(plan.encoder.options).get("crf"),
        "timeline": timeline_of(info.duration_s),
    }


def timeline_of(duration_s: float | None) -> dict[str, float] | None:
    """Return the length of the timeline and its first selection: one second, after a third of the video."""
    if not duration_s or duration_s < 0.4:
        return None
    start = round(max(0.0, min(duration_s / 3, duration_s - 1)), 1)
    return {"duration": round(duration_s, 3), "start": start, "end": min(round(duration_s, 3), start + 1.0)}


def estimate_of(preview: Preview) -> str:
    """Return the time and file size of the whole job, as measured on a preview."""
    if preview.whole_s is None:
        return f"{preview.frames / preview.elapsed_s:.2f} fps; the length is unknown"
    size = "" if preview.whole_bytes is None else f", file size {naturalsize(preview.whole_bytes)}"
    return f"time {clock(preview.whole_s)}{size}"


def shortened(message: str, folders: Folders) -> str:
    """Return a message without the folder of the file that it names, and with controls in place of options."""
    message = re.sub(re.escape(f"{folders.uploads}{os.sep}") + r"\w+[/\\]", "", message)
    for folder in (folders.output, *folders.roots):
        message = message.removeprefix(f"{folder}{os.sep}")
    return name_controls(message)
