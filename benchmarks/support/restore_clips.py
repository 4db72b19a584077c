"""Label the clips of DATA/video for `benchmarks.restore_kinds`. All are model-labelled, from contact sheets."""

from pathlib import Path
from typing import NamedTuple


class Case(NamedTuple):
    """Describe a video.

    footage: what it was made from. Cases of the same footage are on the same side of the split.
    needs: the repairs of its damage. allows: repairs that are neither needed nor wrong.
    """

    path: Path
    kind: str
    footage: str
    needs: str = ""
    allows: str = ""


HAND_HELD = {"allows": "stabilize"}
LABELS = [
    ("old/film_*", "film", None, {"needs": "deflicker despot", **HAND_HELD}),
    ("real/film_*", "film", None, {"needs": "deflicker", "allows": "despot stabilize"}),
    ("old/shaky_*", "shaky", None, {"needs": "stabilize"}),
    ("real/cartoon_*", "cartoon", None, {}),
    ("old/interlaced_digital8*", "tape", None, {"allows": "stabilize chroma_shift"}),
    ("real/cctv_corridor*", "camera", None, {"allows": "chroma_shift"}),  # an analogue camera with late chroma
    ("real/tv_*", "broadcast", None, {}),
    ("old/interlaced_*", "broadcast", None, {}),
    ("real/home_*", "camera", None, HAND_HELD),
    ("real/web_*", "camera", None, HAND_HELD),
    ("clips/*carphone*", "camera", "carphone", {}),
    ("clips/*bunny*", "cartoon", "bunny", {}),
    ("io/*_bbb_*", "cartoon", "bunny", {}),
    ("synth_io/bitflips*", "camera", "office", {}),
    ("synth_io/truncated*", "camera", "office", {}),
    ("synth_io/*", "cartoon", "bunny", {}),
    ("train/sintel_*", "cartoon", "sintel", {}),
    ("train/screen_*", "screen", "blender", {}),
    ("train/line_graphics*", "screen", None, {}),
    ("train/follow_*", "camera", None, HAND_HELD),
    ("train/*_then_*", "camera", None, HAND_HELD),
    ("io/*Crash_test*", "camera", None, {}),
    ("io/*.gif", "cartoon", None, {}),
    ("io/*.webp", "cartoon", None, {}),
    ("io/*.png", "cartoon", None, {}),
    ("io/linku_*", "cartoon", None, {}),
    ("io/*no-aud*", "camera", None, HAND_HELD),
    ("io/mediabunny_annex*", "screen", "browser", {}),
    ("io/mediabunny_*", "screen", None, {}),
    ("io/*nasa*", "camera", None, {}),
    ("io/torchcodec_*", "screen", "test pattern", {}),
]
"""The first pattern that matches gives the kind, the footage if it is shared, and the repairs."""
for words, kind, footage in [
    ("iibbibb 12_5fps chapters.mkv testvid h263.ts h265 vvc auxiliary trim_opt", "screen", "test pattern"),
    ("bear dolby hdr10 hlg10 pixel7 slow_motion edit_list shorter color_info mdcv sowt water", "camera", None),
]:
    LABELS += [(f"io/androidx_*{word}*", kind, footage, HAND_HELD if footage is None else {}) for word in words.split()]
LABELS += [("io/androidx_*", "camera", "office", {}), ("io/*", "camera", None, HAND_HELD), ("*", "camera", None, {})]


def list_clips(data: Path) -> list[Case]:
    cases = []
    for path in sorted(data.glob("video/*/*")):
        if path.suffix != ".csv":
            _, kind, footage, repairs = next(label for label in LABELS if path.match(label[0]))
            cases.append(Case(path, kind, footage or path.stem, **repairs))
    return cases


def choose_set_aside(clips: list[Case]) -> set[str]:
    """Return every third footage of each kind, in the order of their names."""
    kinds = {clip.footage: clip.kind for clip in clips}
    names = (sorted(name for name in kinds if kinds[name] == kind) for kind in set(kinds.values()))
    return {name for group in names for name in group[1::3]}
