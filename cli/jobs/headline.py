"""Build the lines around a job: what will come out, advice before the work, and what came out."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from osediff_video.plan import VideoPlan
    from osediff_video.workflow.summary import Summary


def size_warning(plan: "VideoPlan", summary: "Summary") -> list[str]:
    """Return a warning if a scale factor leads past 4K, else nothing."""
    if plan.options.effective_size is not None or not summary.above_4k:
        return []

    from osediff_video.parsing import AUTO_SIZE, parse_size

    height, width = parse_size(AUTO_SIZE, plan.info.height, plan.info.width, plan.info.sample_aspect_ratio)
    if height * width >= plan.height * plan.width:
        return []
    return [f"the output will be {summary.output}, larger than 4K; --size auto gives {width}x{height}"]


def preset_advice(summary: "Summary") -> list[str]:
    """Return the preset that fits the source, unless the running command was given one."""
    ctx = click.get_current_context(silent=True)
    if summary.preset is None or ctx is None or ctx.default_map:
        return []
    size = "" if ctx.params.get("size") or ctx.params.get("scale") else " --size auto"  # names the output by its size
    advice = f"this looks like {summary.detected}; --preset-file {summary.preset}{size} has settings for it"
    if summary.preset in ("dvd", "vhs") and ctx.params.get("model") == "auto":
        advice += "; for the best picture, add --model best"
        advice += " (anime: --preset-file animation --model realesr-animevideo)" * (summary.preset == "dvd")
    return [advice]


def hints(summary: "Summary") -> list[str]:
    """Return advice on the preset, the aspect ratio and black bars, as far as the running command has the options."""
    ctx = click.get_current_context(silent=True)
    found = preset_advice(summary)
    if ctx is None or "crop" not in ctx.params:
        return found
    if aspect := summary.likely_aspect:
        wide = "16:9" if aspect == "4:3" else "9:16"
        found.append(
            f"the source has no aspect ratio tag, so its pixels are taken as square; a tape or DVD needs --aspect "
            f"{aspect}, or {wide} if it is widescreen"
        )
    if summary.has_bars:
        found.append("the picture has black bars; --crop auto removes them, which also saves time")
    return found


def bytes_of(path: Path) -> int | None:
    """Return the size of a file, or of the frames in a folder; None for standard output."""
    if str(path) == "-" or not path.exists():
        return None
    return sum(file.stat().st_size for file in (path.iterdir() if path.is_dir() else [path]))


def size_of(count: int) -> str:
    """Return a number of bytes in a unit that reads well."""
    for unit, size in (("GB", 1e9), ("MB", 1e6)):
        if count >= size:
            return f"{count / size:.1f} {unit}"
    return f"{max(1, round(count / 1e3))} kB"
