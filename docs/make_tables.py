"""Write the tables of measured numbers in the pages from benchmarks/results: `python docs/make_tables.py`.

A row stands for one figure and is current: who measures it again replaces it. Every row is shown by a page.
"""

import json
import re
import statistics
from pathlib import Path
from typing import Any

from image_core.community.catalogue import entries, relative_speed

ROOT = Path(__file__).parent.parent
RESULTS = ROOT / "benchmarks" / "results"
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
MARK = re.compile(
    r"(<!-- table: (\w+), made by `python docs/make_tables.py` -->\n)(.*?)(<!-- end of table -->)", re.DOTALL
)
METHODS = {
    "bicubic": "bicubic",
    "realesr-general-x4v3": "realesr-general",
    "x4plus": "x4plus",
    "lite-faithful": "`lite-faithful`",
    "lite": "`lite`",
}
RESTORERS = {
    "lite-x2": "`lite-x2`",
    "lite-x2,off": "`lite-x2`, controls at 0",
    "realesr-general-x4v3": "realesr-general",
}
CONTROL_FIGURES = {"luma, dB": "{luma_db:+.2f}", "flicker": "{flicker:.2f}", "detail": "{detail:.2f}"}
VARIANTS = {"lite-faithful without the hold": "`hold` off", "lite-faithful --temporal latent": "`--temporal latent`"}
GUARDED = "Set14, whole"
"""The set of which patterns are shown, not distances."""

REAL = "real pairs"
"""The set that has a table of its own."""

MACHINES = ("bfloat16", "AVX-512")
CLIPS = {
    "sam2_01_dog": "dog",
    "sam2_03_blocks": "blocks",
    "sam2_05_default_juggle": "juggle",
    "skvideo_bigbuckbunny": "bunny",
}
PRESET_SCORES = {"vgg": ".2f", "flicker": ".1f", "kilobytes": ".0f"}

Row = dict[str, Any]


def rows(name: str) -> list[Row]:
    """Read the JSON lines of one benchmark."""
    return [json.loads(line) for line in (RESULTS / f"{name}.jsonl").read_text(encoding="utf-8").splitlines()]


def table(head: list[str], body: list[list[str]], text_columns: int = 1) -> str:
    """Return a Markdown table; the first columns are text, the others numbers."""
    lines = [head, [*["---"] * text_columns, *["---:"] * (len(head) - text_columns)], *body]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines) + "\n"


def by_set() -> dict[str, dict[str, Row]]:
    """Return the scores of `benchmarks.bars` by set and method."""
    result: dict[str, dict[str, Row]] = {}
    for row in rows("bars"):
        result.setdefault(row["set"], {})[row["method"]] = row
    return result


def headline() -> str:
    """What a newcomer asks first: how near, and how fast."""
    video = {row["method"]: row for row in rows("small_factors") if row["case"].startswith("x4")}
    photos = {row["method"]: row for row in rows("photographs")}
    seconds = {row["model"]: row for row in rows("whole_run")}["lite"]
    body = [
        [
            METHODS[name], f"{statistics.median(video[name]['psnr_db_by_clip'].values()):+.1f} dB",
            f"{video[name]['lpips_percent']:+.0f} %", f"{photos[name]['psnr_y']:.1f} dB, {photos[name]['vgg']:.2f}",
            f"{seconds[whose]:.0f} s",
        ]
        for name, whose in (("lite", "ours_s"), ("realesr-general-x4v3", "peer_s"))
    ]  # fmt: skip
    return table(["x4", "video: PSNR", "video: LPIPS", "photographs: PSNR, LPIPS", "CPU time"], body)


def small_factors() -> str:
    """Gains over Lanczos on compressed video, by case and method."""
    body = [
        [
            row["case"], method_title(row["method"]), f"{row['psnr_db']:+.2f}", f"{row['chroma_db']:+.2f}",
            f"{row['lpips_percent']:+.0f} %", f"{row['vmaf']:+.1f}", f"{row['flicker']:.2f}",
            f"{min(row['psnr_db_by_clip'].values()):+.2f}",
        ]
        for row in rows("small_factors")
    ]  # fmt: skip
    return table(["source", "method", "luma, dB", "chroma, dB", "LPIPS", "VMAF", "flicker", "worst clip, dB"], body, 2)


def restoration() -> str:
    """Gains over Lanczos on damaged video, as mean (median)."""
    forms = {"luma": "+.2f", "chroma": "+.2f", "lpips": "+.0f", "flicker": ".2f"}
    body = [
        [
            row["source"], RESTORERS[row["method"]],
            *(f"{row[name]['mean']:{form}} ({row[name]['median']:{form}})" for name, form in forms.items()),
            f"{min(row['luma_by_clip'].values()):+.2f}",
        ]
        for row in rows("restoration")
    ]  # fmt: skip
    return table(["source", "method", "luma, dB", "chroma, dB", "LPIPS, %", "flicker", "worst clip, dB"], body, 2)


def restoration_headline() -> str:
    """The medians of the default model and the peer."""
    cells: dict[str, dict[str, str]] = {}
    for row in (row for row in rows("restoration") if "," not in row["method"] and " noise" not in row["source"]):
        figures = f"{row['luma']['median']:+.1f} dB, {row['lpips']['median']:+.0f} %"
        cells.setdefault(RESTORERS[row["method"]], {})[row["source"]] = figures
    body = [[method, *by_source.values()] for method, by_source in cells.items()]
    return table(["x2: PSNR and LPIPS against Lanczos", *next(iter(cells.values()))], body)


def controls() -> str:
    """Each restoration control at three values, at x2 and x4."""
    body: dict[str, list[str]] = {}
    for row in rows("controls"):
        flag = f"`--{row['control']} {row['value']}`"
        body.setdefault(flag, [flag]).extend(form.format(**row) for form in CONTROL_FIGURES.values())
    return table(["control", *(f"x{scale}: {name}" for scale in (2, 4) for name in CONTROL_FIGURES)], [*body.values()])


def clean_sources() -> str:
    """Gains over bicubic on sharp, uncompressed sources."""
    body = [
        [
            method_title(row["method"]),
            *(f"{row[f'photographs x{factor}']:+.1f}" for factor in (1.5, 2)),
            *(f"{row[kind]:+.1f} ({row[f'{kind} alone']:+.1f})" for kind in ("pans", "text")),
        ]
        for row in rows("clean_sources")
    ]
    return table(["dB", "photographs, x1.5", "x2", "handheld pans, x2", "handheld text, x2"], body)


def method_title(name: str) -> str:
    peers = {"span": "2xLiveActionV1_SPAN", "animevideov3": "realesr-animevideov3"}
    return (METHODS | peers).get(name, f"`{name.replace(':', ' --temporal ')}`")


def distances() -> str:
    """Learned distance and PSNR by set and method."""
    body = []
    for name, found in by_set().items():
        if name in (GUARDED, REAL):
            continue
        body.append([name, *(f"{found[one]['vgg']:.2f} ({found[one]['psnr_y']:.1f})" for one in METHODS)])
    return table(["images, x4", *METHODS.values()], body)


def guards() -> str:
    """Coloured rims and regular patterns by method."""
    found, titles = by_set()[GUARDED], {**METHODS, "truth": "ground truth"}
    body = [
        [title, f"{100 * found[one]['rims']:.2f}", f"{found[one]['hatch']:.2f}"]
        for one, title in titles.items()
        if one in found
    ]
    return table(["method", "colour fringes, %", "periodic artifacts"], body)


def speed() -> str:
    """What was measured, by the instructions of the processor."""
    found: dict[str, dict[str, float]] = {}
    for row in rows("speed"):
        found.setdefault(f"{row['what']}, {row['unit']}", {})[row["machine"]] = row["value"]
    body = [
        [what, *(f"{values[one]:g}" if one in values else "" for one in MACHINES)] for what, values in found.items()
    ]
    return table(["", *MACHINES], body)


def steadiness() -> str:
    """Warping errors with and without the temporal blend: one line per clip, as it is and through an encoder."""
    found, body = {row["clip"]: row for row in rows("steadiness")}, []
    for clip, title in CLIPS.items():
        errors = [found[name][how]["e_warp"] for name in (clip, f"{clip}_h264") for how in ("off", "pixel")]
        body.append([title, *(f"{error:.2f}" for error in (*errors, found[clip]["clean"]["e_warp"]))])
    return table(["clip", "noise", "blended", "noise, H.264", "blended", "clean"], body)


def strength() -> str:
    """PSNR by how much of the model's work is kept: one line per degradation."""
    body = [
        [row["degradation"], *(f"{number:.2f}" for number in (row["bicubic"], *ends, row["adaptive"]))]
        for row in rows("strength")
        for ends in [(row["strength"]["0"], row["strength"]["1"])]
    ]
    return table(["degradation", "bicubic", "0", "1", "`--adaptive`"], body)


def presets() -> str:
    """Scores on one clip of its kind for each preset, without it and with it."""
    plain, body = {row["kind"]: row for row in rows("presets") if row["preset"] == "none"}, []
    for row in rows("presets"):
        if row["preset"] != "none":
            pairs = ((f"{one[key]:{form}}" for one in (plain[row["kind"]], row)) for key, form in PRESET_SCORES.items())
            body.append([row["kind"], f"`{row['preset']}`", *map(" → ".join, pairs)])
    return table(["clip", "preset", "LPIPS", "flicker", "kB"], body, text_columns=2)


def text() -> str:
    """How much of ten pages of text is still read, by method and by how they were taken."""
    found = {(row["method"], row["filmed"]): f"{100 * row['text']:.0f} %" for row in rows("text_kept")}
    ways = {None: "one frame", "tripod": "tripod video", "hand": "handheld video"}
    titles = METHODS | {"lite without the fusion network": "`lite` without the fusion network"}
    measured = {method for method, _ in found}
    body = [[title, *(found.get((one, way), "") for way in ways)] for one, title in titles.items() if one in measured]
    return table(["characters read", *ways.values()], body)


def detectors() -> str:
    """Small faces and small text with and without their detectors."""
    body = [
        [re.sub(r"lite\S*", r"`\g<0>`", row["method"]), f"{row['faces_db']:.1f}", f"{100 * row['text']:.0f} %"]
        for row in rows("detectors")
    ]
    return table(["", "faces of 8 to 15 px, dB", "characters read"], body)


def neighbours() -> str:
    """Learned distance and PSNR without and with the neighbours, by coding."""
    found = {(row["coding"], row["method"]): f"{row['vgg']:.2f} ({row['psnr_y']:.1f})" for row in rows("neighbours")}
    codings = {"small": "uncompressed", "crf 22": "H.264 CRF 22", "crf 26": "H.264 CRF 26"}
    methods = dict.fromkeys(method for coding, method in found if coding == "small" and method not in VARIANTS)
    body = [[METHODS.get(one, f"`{one}`"), *(found[coding, one] for coding in codings)] for one in methods]
    return table(["video, x4", *codings.values()], body)


def variants() -> str:
    """What the fusion, the hold and the latent blend each change."""
    found = {row["method"]: row for row in rows("neighbours") if row["coding"] == "crf 22"}
    forms = {"vgg": ".3f", "psnr_y": ".2f", "flicker": ".2f", "halos": ".2f"}
    titles = {"lite-faithful": "`lite-faithful`", "lite-faithful --no-fuse": "`--no-fuse`", **VARIANTS}
    body = [[title, *(f"{found[one][key]:{form}}" for key, form in forms.items())] for one, title in titles.items()]
    return table(["H.264 CRF 22", "LPIPS", "PSNR", "flicker", "halos"], body)


def photographs() -> str:
    """Real pairs, by method: all of them, and the crops that the slow peers were run on."""
    every, crops = {row["method"]: row for row in rows("photographs")}, by_set()[REAL]
    body = [
        [
            METHODS.get(name, name),
            *(f"{one[name]['vgg']:.3f} ({one[name]['psnr_y']:.1f})" if name in one else "" for one in (every, crops)),
        ]
        for name in crops
    ]
    return table(["real photographs, x4", "all 20 pairs", "three most detailed crops"], body)


def models() -> str:
    """The bundled models, as their bundles describe them."""
    body = []
    for file in (ROOT / "image_core" / "weights").glob("*/bundle.json"):
        bundle = json.loads(file.read_text(encoding="utf-8"))
        megabytes = sum((file.parent / name).stat().st_size for name in bundle["files"]) / 1e6
        body.append((bundle.get("scale", 4), bundle["name"], bundle["card"]["summary"], f"{megabytes:.1f}"))
    return table(["model", "use", "MB"], [[f"`{name}`", *rest] for _, name, *rest in sorted(body)], text_columns=2)


def farm() -> str:
    """What limits a farm, in simulation."""
    keys = ("efficiency", "driver_load", "storage_load")
    body = [[row["case"], *(f"{100 * row[key]:.0f} %" for key in keys)] for row in rows("farm_simulation")]
    return table(["", "efficiency", "driver load", "storage load"], body)


def encoders() -> str:
    """Time, bitrate and quality by encoder, preset and CRF."""
    forms = {"cpu_ms": ".0f", "mbit_per_s": ".1f", "vmaf": ".2f"}
    body = [
        [*(*row["setting"].split(":"), "", "")[:3], *(f"{row[key]:{form}}" for key, form in forms.items())]
        for row in rows("encoders")
    ]
    return table(["encoder", "preset", "CRF", "CPU ms per frame", "Mbit/s", "VMAF"], body, text_columns=2)


def backends() -> str:
    """CPU time of each backend over the kernel's: the median, and the range."""
    cells = {
        (r["backend"], r["model"]): f"{r['time']:.2f} ({r['least']:.2f} to {r['most']:.2f})" for r in rows("backends")
    }
    names, models = (list(dict.fromkeys(keys)) for keys in zip(*cells, strict=True))
    body = [[name, *(cells[name, model] for model in models)] for name in names]
    return table(["time, kernel = 1", *(f"`{model}`" for model in models)], body)


def catalogue() -> str:
    """The models that can be downloaded."""
    body = [
        [
            f"`{name}`", f"[{one.title}]({one.page}), {one.author}", one.use, one.licence, f"x{one.scale}",
            f"{one.download_bytes / 1e6:.0f}", f"{relative_speed(name):g}",
        ]
        for name, one in entries().items()
    ]  # fmt: skip
    return table(["name", "original", "use", "licence", "scale", "MB", "speed"], body, text_columns=4)


def community_flicker() -> str:
    """What the temporal blend does to single-image models."""

    def cell(scores: Row | None) -> str:
        return f"{scores['mean']:.3f} ({scores['median']:.3f})" if scores else ""

    keys = ("flicker", "truth", "gradient", "lpips", "ghost")
    body = [[row["model"], row["set"], *(cell(row.get(key)) for key in keys)] for row in rows("community_flicker")]
    return table(["model", "clips", "flicker", "of ground truth", "sharpness", "LPIPS", "ghosting"], body, 2)


def community_speed() -> str:
    """Community models on the kernel against their usual runtimes."""
    body = [
        [
            row["model"], *(f"{seconds:.2f}" for seconds in row["network_s"].values()), str(row["frames"]),
            f"{row['ours_s']:.0f}", f"{row['loop_s']:.0f}", f"{row['ratio']:.2f}", f"{row['ratio_after_first']:.2f}",
        ]
        for row in rows("community_speed")
    ]  # fmt: skip
    head = ["model", "one frame: kernel", "ncnn", "onnxruntime", "frames", "`upscale`", "plain loop", "ratio"]
    return table([*head, "after the first frame"], body)


def reuse() -> str:
    """What the x2 models save where a video does not change."""
    body = [
        [row["video"], f"{row['computed']:.0%}", f"{statistics.median(row['speedup']):.2f}", f"{row['db'] + 0:+.2f}",
         f"{row['worst_db'] + 0:+.2f}"]
        for row in rows("reuse")
    ]  # fmt: skip
    return table(["video", "computed", "speedup", "luma, dB", "worst frame, dB"], body)


TABLES = {
    "reuse": reuse,
    "models": models,
    "catalogue": catalogue,
    "community_flicker": community_flicker,
    "community_speed": community_speed,
    "encoders": encoders,
    "backends": backends,
    "small_factors": small_factors,
    "clean_sources": clean_sources,
    "restoration": restoration,
    "restoration_headline": restoration_headline,
    "controls": controls,
    "neighbours": neighbours,
    "variants": variants,
    "photographs": photographs,
    "headline": headline,
    "distances": distances,
    "guards": guards,
    "speed": speed,
    "steadiness": steadiness,
    "strength": strength,
    "presets": presets,
    "text": text,
    "detectors": detectors,
    "farm": farm,
}


def refreshed(page: str) -> str:
    """Return a page with its tables made anew."""
    return MARK.sub(lambda match: f"{match[1]}\n{TABLES[match[2]]()}\n{match[4]}", page)


if __name__ == "__main__":
    for path in PAGES:
        path.write_text(refreshed(path.read_text(encoding="utf-8")), encoding="utf-8")
