"""Build the lines around a job: what will come out, advice before the work, and what came out."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from image_core.options.upscale import UpscaleOptions

if TYPE_CHECKING:
    from osediff_video.planning.plan import VideoPlan
    from osediff_video.workflow.inspect.summary import Summary


def size_warning(plan: "VideoPlan") -> list[str]:
    """Return a warning if a scale factor leads past 4K, else nothing."""
    from osediff_video.options.parsing import AUTO_SIZE, parse_size
    from osediff_video.workflow.inspect.summary import is_above_4k

    if plan.options.effective_size is not None or not is_above_4k(plan):
        return []
    height, width = parse_size(AUTO_SIZE, plan.info.height, plan.info.width, plan.info.sample_aspect_ratio)
    if height * width >= plan.height * plan.width:
        return []
    return [
        f"the output will be {plan.width}x{plan.height}, larger than 4K: that is slow, and few TVs play it; "
        f"--size auto gives {width}x{height}"
    ]


def explain_name(plan: "VideoPlan") -> list[str]:
    """Return advice where the default name states a preset's scale, but the preset chose another size."""
    ctx = click.get_current_context(silent=True)
    if ctx is None or plan.options.size or not plan.options.auto_size:
        return []
    scale, factor = ctx.params.get("scale") or UpscaleOptions.scale, plan.height / plan.info.height
    is_default = plan.target != ctx.params.get("output") and plan.target.stem.endswith(f"_x{scale:g}")
    if not is_default or abs(factor - scale) < 0.5:
        return []
    return [f"{plan.target.name} will be x{factor:.2g} despite its name; --size auto names it by its resolution"]


def preset_advice(summary: "Summary") -> list[str]:
    """Return the preset that fits the source, unless the running command was given one."""
    ctx = click.get_current_context(silent=True)
    if summary.preset is None or ctx is None or ctx.default_map:
        return []
    size = "" if ctx.params.get("size") or ctx.params.get("scale") else " --size auto"  # names the output by its size
    advice = f"this looks like {summary.detected}; --preset-file {summary.preset}{size} has settings for it"
    if summary.preset in ("dvd", "vhs") and ctx.params.get("model") in ("auto", "standard"):
        advice += "; for the best picture, add --model best"
        advice += " (anime: --preset-file animation --model realesr-animevideo)" * (summary.preset == "dvd")
    return [advice]


def is_batch(ctx: click.Context, plan: "VideoPlan") -> bool:
    """Return whether the running command's options also apply to other videos than this one."""
    named = ctx.params.get("sources") or [ctx.params.get("source")]
    return any(source != plan.path for source in named)


def hints(plan: "VideoPlan", summary: "Summary") -> list[str]:
    """Return advice on the preset, the aspect ratio and black bars, as far as the running command has the options."""
    ctx = click.get_current_context(silent=True)
    found = preset_advice(summary)
    if found and ctx is not None and is_batch(ctx, plan):
        found = [f"this looks like {summary.detected}; osediff-video restore chooses a preset for each file"]
    found += explain_name(plan)
    if ctx is None or "crop" not in ctx.params:
        return found
    if summary.likely_aspect and is_batch(ctx, plan):
        found.append(
            "the source has no aspect ratio tag, so its pixels are taken as square; --aspect auto corrects tapes and "
            "DVDs, and leaves the other videos alone"
        )
    elif aspect := summary.likely_aspect:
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
