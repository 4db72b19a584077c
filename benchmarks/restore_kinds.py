"""Compare what `restore` chooses with the true kinds of videos: `python -m benchmarks.restore_kinds DATA CACHE`.

The cases are every clip of DATA/video, model-labelled, and excerpts and videos drawn on some, kept in CACHE.
A false hint suggests `--deflicker` or `--despot` for a video without that damage.
A third of the footage is set aside, for `--side aside`: choose no constant by it. What was drawn on the first five
backgrounds of that side has been looked at. Prints a JSON line a case, then a table.
"""

import argparse
import json
import time
import zlib
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from statistics import fmean, median
from typing import Any

import numpy as np

from benchmarks.film_cases import run_repair
from benchmarks.support.film_damage import measure_flicker
from benchmarks.support.restore_clips import Case, choose_set_aside, list_clips
from benchmarks.support.restore_drawings import EXCERPT_FRAMES, FAMILIES, Drawing, read_footage, write_excerpt
from osediff_video import OseDiffError
from osediff_video.media.probe import probe
from osediff_video.workflow.restore.settings import Settings
from osediff_video.workflow.restore.videos import choose_for_video

REPAIRS = "deflicker", "despot", "stabilize", "chroma_shift"
BACKGROUNDS = (
    "sam2_01_dog", "sam2_03_blocks", "sam2_05_default_juggle", "arm_cafe", "arm_desk", "arm_foliage", "arm_outdoors",
    "arm_library", "arm_kitchen", "arm_terrace", "park_jump", "robin", "motorway", "waves", "talking_man_sofa", "bee",
    "wheat", "arm_hall",
)  # fmt: skip
"""Clips of steady cameras. Each side of the split draws on the first of those that belong to it."""
DRAWN_ON = {"tuning": 6, "aside": 9}
SLIDES = 16
MOST_EXCERPTS = 6
FILM_REPAIRS = {"deflicker", "despot"}


def list_cases(data: Path, cache: Path, side: str) -> Iterator[Case]:
    """Yield the cases of one side, and draw those that are missing."""
    clips = list_clips(data)
    aside = choose_set_aside(clips)
    own = {clip.path: clip for clip in clips if (clip.footage in aside) == (side == "aside")}
    yield from own.values()
    for clip in own.values():
        yield from list_excerpts(clip, cache)
    paths = {path.stem: path for path in own}
    photos = sorted(data.glob("train/**/*.jpg"))
    for footage in [name for name in BACKGROUNDS if name in paths][: DRAWN_ON[side]]:
        slides = photos[BACKGROUNDS.index(footage) :: len(BACKGROUNDS)][:SLIDES]
        for family, (draw, kind, needs, allows) in FAMILIES.items():
            path = cache / f"{family}-{footage}.mp4"
            if not path.exists():
                partial = path.with_suffix(".part.mp4")
                draw(Drawing(paths[footage], slides, zlib.crc32(path.name.encode()), partial))
                partial.rename(path)
            yield Case(path, kind, footage, needs, allows)
    read_footage.cache_clear()


def list_excerpts(clip: Case, cache: Path) -> Iterator[Case]:
    """Yield short parts of a film or a hand-held clip, in which a moment decides what a whole clip averages out."""
    if "stabilize" not in clip.needs + clip.allows or clip.path.parent.name == "io" or clip.kind == "tape":
        return
    kind = "film excerpt" if clip.kind == "film" else "hand-held excerpt"
    needs = "deflicker" if clip.kind == "film" else ""
    count = (probe(clip.path).frame_count_estimate or 0) // EXCERPT_FRAMES
    for number in range(min(count, MOST_EXCERPTS)):
        path = cache / f"excerpt-{clip.path.stem}-{number}.mp4"
        if not path.exists():
            write_excerpt(clip.path, number, path)
        yield Case(path, kind, clip.footage, needs, f"{clip.needs} {clip.allows}")


def judge_case(case: Case) -> dict[str, Any] | None:
    """Return what was chosen, and which repairs are wrong or missed; None for a file that is refused or skipped."""
    start = time.process_time()
    try:
        choice = choose_for_video(case.path, Path("out.mp4"), Settings())
    except OseDiffError:
        return None
    if choice is None:
        return None
    applied = {name for name in REPAIRS if getattr(choice.settings.video, name)}
    suggested = {words.split()[0][2:].replace("-", "_") for words, _ in choice.suggestions} & set(REPAIRS)
    needs = set(case.needs.split())
    # the preset for tape measures the delay itself, and may find none
    harmless = {"chroma_shift"} if choice.settings.preset.name == "vhs" and case.kind == "broadcast" else set()
    return {
        "case": case.path.name,
        "kind": case.kind,
        "chosen": choice.kind,
        "applied": sorted(applied),
        "suggested": sorted(suggested),
        "wrong": sorted(applied - needs - set(case.allows.split()) - harmless),
        "false hint": sorted(suggested & FILM_REPAIRS - needs - set(case.allows.split())),
        "only suggested": sorted(needs & suggested - applied),
        "missed": sorted(needs - applied - suggested),
        "cpu_s": round(time.process_time() - start, 2),
    }


def measure_deflicker(case: Case) -> dict[str, Any]:
    """Return how much `--deflicker` changes the worst frame, in 8-bit code values, and the share of flicker left."""
    before, after = (luma.astype(np.float32) for luma in run_repair(case.path, "deflicker"))
    change = float(np.abs(after - before).mean((1, 2)).max())
    left = measure_flicker(after, 1, 1) / measure_flicker(before, 1, 1)
    return {"case": case.path.name, "change": round(change, 2), "left": round(left, 2)}


def print_table(rows: list[dict[str, Any]]) -> None:
    print("| true kind | cases | as film | as tape | as other | wrong repair | false hint | only suggested | missed |")
    print("|---" * 9 + "|")
    for kind in sorted({row["kind"] for row in rows}):
        own = [row for row in rows if row["kind"] == kind]
        chosen = Counter(row["chosen"] for row in own)
        counts = [len(own), chosen["old film"], chosen["tape"], len(own) - chosen["old film"] - chosen["tape"]]
        counts += [sum(bool(row[key]) for row in own) for key in ("wrong", "false hint", "only suggested", "missed")]
        print(f"| {kind} | {' | '.join(map(str, counts))} |")
    print("wrong repairs:", dict(Counter(name for row in rows for name in row["wrong"])))
    times = [row["cpu_s"] for row in rows]
    print(f"{len(rows)} cases; CPU s: median {median(times):.2f}, mean {fmean(times):.2f}, at most {max(times):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("cache", type=Path)
    parser.add_argument("--side", choices=DRAWN_ON, default="tuning")
    parser.add_argument("--deflicker", nargs="+", metavar="PATTERN", help="instead, run it on the files that match")
    arguments = parser.parse_args()
    arguments.cache.mkdir(parents=True, exist_ok=True)
    cases = list_cases(arguments.data, arguments.cache, arguments.side)
    if arguments.deflicker:
        for case in cases:
            if any(map(case.path.match, arguments.deflicker)):
                print(json.dumps(measure_deflicker(case)), flush=True)
        return
    rows = []
    for case in cases:
        if row := judge_case(case):
            rows.append(row)
            print(json.dumps(row), flush=True)
    print_table(rows)


if __name__ == "__main__":
    main()
