"""Write the tables in the pages, from benchmarks/results and from the code: `python docs/make_tables.py`.

A new measurement replaces its row. `tests/test_docs.py` checks that every row is shown by a page and is not stale.
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from image_core import kinds
from image_core.bundle import TAGGER_FILES, WITHOUT_DIFFUSION, Bundle, BundleConfig
from image_core.models.catalogue import find_model
from image_core.models.prefilters import find_prefilters
from image_core.models.read_capabilities import read_capabilities
from image_core.networks.community.catalogue import entries
from image_core.options.objections import judge_options
from osediff_video import option_specs
from osediff_video.planning.rules import judge_video
from osediff_video.workflow.restore.settings import Settings

ROOT = Path(__file__).parent.parent
RESULTS = ROOT / "benchmarks" / "results"
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
MARK = re.compile(
    r"(<!-- table: (\w+), made by `python docs/make_tables.py` -->\n)(.*?)(<!-- end of table -->)", re.DOTALL
)
PEER = "realesr-general-x4v3"
CHOICES = {"lite-x2-small": "fast", "lite-x2": "standard", "lite": "standard", "best": "best"}
METHODS = {"bicubic": "bicubic", PEER: "realesr-general", "x4plus": "x4plus", "OSEDiff (published)": "OSEDiff"}
REAL = "real pairs"
SHOWN = {"crops": "video crops", "scenes": "whole scenes", "images": "images"}
ONE_STEP = {
    "adcsr": "a faster OSEDiff",
    "sd21": "OSEDiff itself",
    "pisa-sr": "adjustable detail",
    "seedvr2": "restores several frames together; can alter content",
}
"""What each large model is for. Their figures are in docs/sd21.md and docs/results.md."""

TRIALS: dict[str, dict[str, Any]] = {
    "strength": {"--strength": 0.5, "--strength 1.5": 1.5},
    "color_fix": {"--color-fix": "wavelet"},
    "batch": {"--batch": 1},
    "tile_px": {"--tile": 256},
    "prompt_mode": {"--prompt-mode tags": "tags", "--prompt-mode none": "none"},
    "prefilter": {"--prefilter lite-x2": "lite-x2"},
    "temporal": {"--temporal latent": "latent"},
    "detail_every": {"--detail-every": 2},
}
"""Values for the table of options, where a range suggests none."""

Row = dict[str, Any]


def rows(name: str) -> list[Row]:
    """Read the JSON lines of one benchmark."""
    return [json.loads(line) for line in (RESULTS / f"{name}.jsonl").read_text(encoding="utf-8").splitlines()]


def table(head: list[str], body: list[list[str]], text_columns: int = 1) -> str:
    """Return a Markdown table; the first columns are text, the others numbers."""
    lines = [head, [*["---"] * text_columns, *["---:"] * (len(head) - text_columns)], *body]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines) + "\n"


def title(method: str) -> str:
    """Return how the pages write a method: our own models as code."""
    return (
        f"`{method}`"
        if method.startswith(("lite", "best"))
        else METHODS.get(method, method.replace(PEER, METHODS[PEER]))
    )


def grid(corner: str, cells: dict[tuple[str, str], str]) -> str:
    """Return a table of cells by row and column, in the order in which these first appear."""
    lines, columns = (list(dict.fromkeys(names)) for names in zip(*cells, strict=True))
    return table([corner, *columns], [[line, *(cells.get((line, one), "") for one in columns)] for line in lines])


def medians(row: Row) -> str:
    return f"{row['luma']['median']:+z.1f} dB, {row['lpips']['median']:+z.0f} %"


def choice_name(model: str, scale: float) -> str:
    return f"{CHOICES.get(model, METHODS.get(model, model))}, x{scale:g}"


def choice_scores() -> dict[tuple[str, str], str]:
    return {
        (choice_name(row["model"], row["scale"]), source): medians(scores)
        for row in rows("choices")
        for source, scores in row["gains"].items()
    }


def choice_costs() -> dict[str, tuple[float, float]]:
    """Return the CPU seconds per frame and the peak GB of each choice, on one clip of 320x240."""
    return {
        choice_name(row["model"], row["scale"]): (row["cpu_s"] / row["frames"], row["peak_gb"])
        for row in rows("model_times")
    }


def choices() -> str:
    """Quality of the three choices and the peer."""
    return grid("model", choice_scores())


def tabulate_model_choice() -> str:
    """The README's answer to "which model?"."""
    costs = choice_costs()

    def format_minutes(name: str, *scales: int) -> str:
        return ", ".join(f"x{scale}: {24 * costs[f'{name}, x{scale}'][0]:.1f} min" for scale in scales)

    best_needs = f"CPU, a {entries()['best'].download_bytes / 1e6:.0f} MB download"
    body = [
        ["`fast`", "long videos; smoother", "CPU", format_minutes("fast", 2), "yes"],
        ["`standard`, the default", "most videos", "CPU", format_minutes("standard", 2, 4), "yes"],
        ["`best`", "more detail; images", best_needs, format_minutes("best", 2, 4), "yes"],
    ]
    for name, use in ONE_STEP.items():
        body.append([f"`{name}`", use, "GPU, a large download", "not measured", "**no**"])
    return table(["`--model`", "for", "needs", "time", "tested with real weights"], body, text_columns=5)


def film_time() -> str:
    """Measured time and memory, and the time that they imply for 90 minutes at 24 fps."""
    body = []
    for name, (seconds, gigabytes) in choice_costs().items():
        hours = seconds * 24 * 90 / 60
        estimates = (f"{float(f'{hours * pixels / (320 * 240):.2g}'):.0f}" for pixels in (320 * 240, 720 * 480))
        body.append([name, f"{seconds:.3f}", f"{gigabytes:.1f}", *estimates])
    return table(["model", "s per frame", "GB", "core-hours from 320x240", "from 720x480"], body)


def tabulate_harm() -> str:
    """Gains over Lanczos on scenes that mislead the automatic controls."""
    body = [
        [choice_name(row["method"], row["scale"]), f"{row['luma']['median']:+z.2f}", f"{row['worst']:+z.2f}"]
        for row in rows("harm")
    ]
    return table(["model", "median, dB", "worst scene, dB"], body)


def small_factors() -> str:
    """Median gains over Lanczos on compressed video, by factor."""
    forms = {"luma": "+z.2f", "lpips": "+z.0f", "flicker": ".2f", "vmaf": "+z.1f"}
    body = []
    for row in rows("small_factors"):
        scale = float(row["case"].split()[0].removeprefix("x"))
        scores = (f"{row[name]['median']:{form}}" for name, form in forms.items())
        body.append([choice_name(row["method"], scale), *scores])
    return table(["model", "PSNR, dB", "LPIPS, %", "flicker", "VMAF"], body)


def lpips_and_psnr(row: Row) -> str:
    return f"{row['vgg']:.2f} ({row['psnr_y']:.1f})"


def images() -> str:
    """Scores of single images at x4, by set."""
    names = {REAL: "real photographs"}
    cells = {(names.get(row["set"], row["set"]), title(row["method"])): lpips_and_psnr(row) for row in rows("bars")}
    return grid("LPIPS (PSNR)", cells)


def text() -> str:
    """How much of ten pages of text is still read, by how they were filmed."""
    ways = {"tripod": "tripod", "hand": "handheld"}
    cells = {(ways[row["filmed"]], title(row["method"])): f"{100 * row['text']:.0f} %" for row in rows("text_kept")}
    return grid("characters read", cells)


def models() -> str:
    """The bundled models, as their bundles describe them."""
    body = []
    for file in (ROOT / "image_core" / "weights").glob("*/bundle.json"):
        bundle = json.loads(file.read_text(encoding="utf-8"))
        megabytes = sum((file.parent / name).stat().st_size for name in bundle["files"]) / 1e6
        body.append((bundle.get("scale", 4), bundle["name"], bundle["card"]["summary"], f"{megabytes:.1f}"))
    return table(["model", "use", "MB"], [[f"`{name}`", *rest] for _, name, *rest in sorted(body)], text_columns=2)


def encoders() -> str:
    """Time, bitrate and quality by encoder, preset and CRF."""
    forms = {"cpu_ms": ".0f", "mbit_per_s": ".1f", "vmaf": ".2f"}
    body = [
        [*(*row["setting"].split(":"), "", "")[:3], *(f"{row[key]:{form}}" for key, form in forms.items())]
        for row in rows("encoders")
    ]
    return table(["encoder", "preset", "CRF", "CPU ms per frame", "Mbit/s", "VMAF"], body, text_columns=2)


def tabulate_blind_counts() -> str:
    """Each judge's wins, ties and losses."""
    body = []
    for row in rows("blind_counts"):
        counts = ("-".join(map(str, outcomes)) for outcomes in row["counts"])
        body.append([f"{title(row['method'])} against {title(row['against'])}", SHOWN[row["shown"]], *counts])
    return table(["models", "on", "first judge", "second judge"], body, text_columns=2)


def catalogue() -> str:
    """The models that can be downloaded."""
    body = [
        [f"[`{name}`]({one.page}), {one.author}", one.use, one.licence, f"x{one.scale}"]
        for name, one in entries().items()
    ]
    return table(["model, author", "use", "licence", "scale"], body, text_columns=3)


def tabulate_temporal_filter() -> str:
    modes = {"default": "default", "auto": "`--detail-every auto`"}
    body = []
    for row in rows("temporal_filter"):
        scores = (f"{row[name]['mean']:.2f}" for name in ("flicker", "detail"))
        body.append([modes[row["mode"]], *scores, f"{row['calls']['mean']:.0%}"])
    return table(["", "flicker", "detail", "model calls"], body)


def format_gpu_table(measured: list[Row]) -> str:
    """Return what `bench` has measured on a GPU. Each speed-up is that of the case's first program over the row's."""
    forms = {"steady_fps": ".1f", "speedup": ".2f", "first_frame_s": ".1f", "gpu_percent": ".0f", "gpu_mb": ",.0f"}
    head = ["fps", "our speed-up", "start-up, s", "GPU load, %", "VRAM, MB"]
    if any("processes" in row for row in measured):  # older results did not record them
        forms = {"processes": "d"} | forms
        head = ["processes", *head]
    body = []
    for row in measured:
        numbers = ("" if row.get(key) is None else f"{row[key]:{form}}" for key, form in forms.items())
        body.append([row["case"], row["program"], *numbers])
    return table(["case", "program", *head], body, 2)


def list_model_kinds() -> dict[str, Bundle]:
    """Return a model of each kind. Those that need a download are described as they are after it."""

    def describe(kind: str, *files: str, **facts: Any) -> Bundle:
        listed = dict.fromkeys(files, "")
        config = BundleConfig(kind, "", color_fix="", licence="", kind=kind, files=listed, **WITHOUT_DIFFUSION, **facts)
        return Bundle(Path(), config)

    return {
        "`none`": find_model("none"),
        "x2 models": find_model("lite-x2"),
        "`lite`": find_model("lite"),
        "`best`": describe(kinds.PULLED, prefilter=entries()["best"].prefilter),
        "community": describe(kinds.COMMUNITY),
        "`adcsr`": describe(kinds.DISTILLED),
        "`sd21`": describe(kinds.STABLE_DIFFUSION, "text_encoder/config.json", *(f"tagger/{n}" for n in TAGGER_FILES)),
        "`pisa-sr`": describe(kinds.DUAL_LORA, "lora.unet.safetensors"),
        "`seedvr2`": describe(kinds.SEEDVR2),
    }


def list_trials() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield a label and settings for each option that needs something of a model."""
    for spec in (spec for spec in option_specs() if spec.needs and spec.commands != ()):
        if spec.name in TRIALS:
            yield from ((label, {spec.name: value}) for label, value in TRIALS[spec.name].items())
        elif spec.kind == "bool":
            yield spec.words(not spec.default)[0], {spec.name: not spec.default}
        elif spec.name == "negative_prompt":
            yield spec.flag, {spec.name: "text", "guidance": 2}
        else:
            yield spec.flag, {spec.name: min(spec.range[0] + 0.5, 2) if spec.range else "text"}


def judge_trial(bundle: Bundle, values: dict[str, Any]) -> str:
    asked = Settings(values=values)
    model = read_capabilities(bundle, find_prefilters(bundle, asked.image.prefilter))
    objections = [*judge_options(model, asked.image), *judge_video(model, asked.image, asked.video)]
    if any(objection.error for objection in objections):
        return "no"
    return "ignored" if objections else "yes"


def tabulate_options() -> str:
    """Which model takes which option. Options with the same answers share a row."""
    bundles = list_model_kinds()
    labels = defaultdict(list)
    for label, values in list_trials():
        labels[tuple(judge_trial(bundle, values) for bundle in bundles.values())].append(f"`{label}`")
    body = [[", ".join(names), *answers] for answers, names in labels.items()]
    return table(["option", *bundles], body, text_columns=1 + len(bundles))


TABLES = {
    "options": tabulate_options,
    "models": models,
    "catalogue": catalogue,
    "encoders": encoders,
    "small_factors": small_factors,
    "harm": tabulate_harm,
    "choices": choices,
    "blind": tabulate_blind_counts,
    "model_choice": tabulate_model_choice,
    "film_time": film_time,
    "gpu": lambda: format_gpu_table(rows("gpu")),
    "images": images,
    "text": text,
    "temporal_filter": tabulate_temporal_filter,
}


def refreshed(page: str) -> str:
    """Return a page with its tables made anew."""
    return MARK.sub(lambda match: f"{match[1]}\n{TABLES[match[2]]()}\n{match[4]}", page)


if __name__ == "__main__":
    for path in PAGES:
        path.write_text(refreshed(path.read_text(encoding="utf-8")), encoding="utf-8")
