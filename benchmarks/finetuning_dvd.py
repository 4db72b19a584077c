"""Fine-tune on a "DVD" and its HD master, and compare that with exactly aligned pairs. Needs the ffmpeg command.

make: joins 1080p clips into a film, and writes its DVD: cropped, 720x480 anamorphic, MPEG-2, starting a second late.
The aligned good file has the same crop and start, at 1440x960. Other clips are prepared alike, for testing.
register: prints the error of the registration, also for other kinds of disc, and the messages for unusable ones.
train: fine-tunes on both pairs, for an equal number of steps.
score: prints the PSNR on the test clips, and writes a picture of the default, both models and the ground truth.
"""

import argparse
import json
import shlex
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks.finetuning import compute_psnr
from benchmarks.finetuning_verdicts import train_for_steps
from image_core.images import resize_bicubic
from osediff_video import UpscaleOptions, load_upscaler, upscale_frames
from train.data.reader import UnusableFileError, read_deep_frames
from train.data.tuning.timing import register_videos

FILM_CLIPS = (
    "follow_bust", "arm_library", "follow_cafe", "atrium", "follow_hedge", "arm_terrace", "follow_plaza", "arm_hall",
    "follow_living_room", "arm_study", "follow_benches", "arm_kitchenette",
)  # fmt: skip
TEST_CLIPS = ("follow_facade", "follow_counter", "arm_lobby", "arm_windows", "garden_then_washbasin", "park_jump")
CLIP_FRAMES = 36
TEST_FRAMES = 12
LATE_FRAMES = 24

RATE = "24000/1001"
TOP, LEFT, HEIGHT, WIDTH = 6, 10, 1070, 1902
CROP = f"crop={WIDTH}:{HEIGHT}:{LEFT}:{TOP}"
LATE = f"trim=start_frame={LATE_FRAMES},setpts=PTS-STARTPTS"
TO_NTSC = "scale=720:480:out_color_matrix=bt601,setsar=32/27"
TO_PAL = "scale=720:576:out_color_matrix=bt601,setsar=64/45,setpts=N/25/TB"
ALIGN = "scale=1440:960:flags=lanczos"

MASTER = "-c:v libx264 -preset ultrafast -qp 6 -g 24 -colorspace bt709"
MPEG2 = "-c:v mpeg2video -b:v 5M -maxrate 9M -bufsize 1835k -g 12 -bf 2 -colorspace smpte170m"
FIELDS = "-flags +ilme+ildct"

DISCS = {
    "program stream.vob": (TO_NTSC, ""),
    "sped-up PAL.mkv": (TO_PAL, "-r 25"),
    "telecined.mkv": (f"{TO_NTSC},telecine,setfield=tff", FIELDS),
    "interlaced.mkv": (f"{TO_NTSC},interlace=lowpass=0", FIELDS),
    "letterboxed.mkv": ("scale=704:360:out_color_matrix=bt601,pad=720:480:8:60", ""),
    "another cut.mkv": (f"{TO_NTSC},select='not(between(n,150,189))',setpts=N/FRAME_RATE/TB", ""),
    "another frame rate.mkv": (f"{TO_NTSC},fps=30", ""),
    "mirrored.mkv": (f"{TO_NTSC},hflip", ""),
}
"""The filters after the crop and the late start, and more options of the encoder."""

SHOWN = {"follow_facade": (300, 500), "arm_windows": (420, 600), "park_jump": (400, 560)}
SHOWN_SIZE = 240, 360


def encode(source: Path, filters: str, options: str, target: Path) -> None:
    words = ["-i", source, "-an", "-vf", filters, *options.split(), target]
    subprocess.run(["ffmpeg", "-v", "error", "-nostdin", "-y", *words], check=True)


def join_clips(data: Path, names: tuple[str, ...], frames: int, target: Path) -> None:
    inputs = [word for name in names for word in ("-i", data / f"video/train/{name}.mp4")]
    parts = [
        f"[{n}:v]trim=end_frame={frames},scale=1920:1080,setsar=1,format=yuv420p[v{n}];" for n in range(len(names))
    ]
    labels = "".join(f"[v{n}]" for n in range(len(names)))
    graph = f"{''.join(parts)}{labels}concat={len(names)},settb=1001/24000,setpts=N"
    words = [*inputs, "-an", "-filter_complex", graph, "-r", RATE, *MASTER.split(), target]
    subprocess.run(["ffmpeg", "-v", "error", "-nostdin", "-y", *words], check=True)


def make_material(data: Path, folder: Path) -> None:
    (folder / "discs").mkdir(parents=True, exist_ok=True)
    for name, clips, frames, cut in (
        ("film", FILM_CLIPS, CLIP_FRAMES, f"{LATE},{CROP}"),
        ("test", TEST_CLIPS, TEST_FRAMES, CROP),
    ):
        master = folder / f"{name}.mkv"
        join_clips(data, clips, frames, master)
        encode(master, f"{cut},{TO_NTSC}", MPEG2, folder / f"{name}-dvd.mkv")
        encode(master, f"{cut},{ALIGN}", MASTER, folder / f"{name}-aligned.mkv")
    for name, (filters, options) in DISCS.items():
        encode(folder / "film.mkv", f"{LATE},{CROP},{filters}", f"{MPEG2} {options}", folder / "discs" / name)


def describe_registration(master: Path, disc: Path) -> dict[str, object]:
    """Register a disc, after running the command that a refusal gives."""
    began = time.process_time()
    try:
        timing = register_videos(master, disc)
    except UnusableFileError as error:
        command = str(error).partition(": osediff-video ")[2]
        if not command:
            return {"refused": str(error)}
        words = shlex.split(command)
        subprocess.run([sys.executable, "-m", "osediff_video", *words], check=True, capture_output=True)
        return {"prepared": True, **describe_registration(master, Path(words[-1]))}
    height, width = timing.example[1].shape[:2]
    ends = [(60, 420), (8, 712)] if "letterboxed" in disc.name else [(0, height), (0, width)]
    errors = [
        abs(span.locate(place) - true) / span.factor
        for span, places, trues in zip(
            timing.registration, ends, [(TOP, TOP + HEIGHT), (LEFT, LEFT + WIDTH)], strict=True
        )
        for place, true in zip(places, trues, strict=True)
    ]
    return {"offset": timing.offset, "error_px": round(max(errors), 3), "cpu_s": round(time.process_time() - began, 1)}


def score_models(folder: Path) -> None:
    models = {"default": "lite-x2", "registered": str(folder / "registered"), "aligned": str(folder / "aligned")}
    upscalers = {name: load_upscaler(model, UpscaleOptions(2)) for name, model in models.items()}
    scores: dict[str, list[float]] = {}
    rows = []
    for number, clip in enumerate(TEST_CLIPS):
        numbers = range(number * TEST_FRAMES, (number + 1) * TEST_FRAMES)
        lows = read_deep_frames(folder / "test-dvd.mkv", numbers)
        truths = np.stack(read_deep_frames(folder / "test-aligned.mkv", numbers))
        results = {"bicubic": [resize_bicubic(low, *truths.shape[1:3]) for low in lows]}
        results |= {name: list(upscale_frames(lows, model=upscaler)) for name, upscaler in upscalers.items()}
        for name, frames in results.items():
            scores.setdefault(name, []).append(compute_psnr(np.stack(frames), truths))
        if clip in SHOWN:
            part = tuple(slice(start, start + side) for start, side in zip(SHOWN[clip], SHOWN_SIZE, strict=True))
            rows.append(np.hstack([frames[-2][part] for frames in (*(results[name] for name in models), truths)]))
    for name, values in scores.items():
        gains = np.subtract(values, scores["default"])
        figures = {"psnr": np.mean(values), "mean_gain": gains.mean(), "median_gain": np.median(gains)}
        rounded = {key: round(float(value), 2) for key, value in figures.items()}
        print(json.dumps({"model": name, **rounded, "better": f"{sum(gains > 0)}/{len(gains)}"}))
    Image.fromarray(np.vstack(rows)).save(folder / "comparison.png")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("make").add_argument("--data", type=Path, required=True)
    actions.add_parser("register")
    actions.add_parser("train").add_argument("steps", type=int)
    actions.add_parser("score")
    given = parser.parse_args()
    folder = given.folder
    if given.action == "make":
        make_material(given.data, folder)
    elif given.action == "register":
        for disc in (folder / "film-dvd.mkv", *(folder / "discs" / name for name in DISCS)):
            print(json.dumps({"disc": disc.name, **describe_registration(folder / "film.mkv", disc)}), flush=True)
    elif given.action == "train":
        for name, good in (("registered", "film.mkv"), ("aligned", "film-aligned.mkv")):
            minutes = train_for_steps(folder / good, folder / name, given.steps, folder / "film-dvd.mkv")
            print(json.dumps({"model": name, "steps": given.steps, "cpu_minutes": round(minutes, 1)}), flush=True)
    else:
        score_models(folder)


if __name__ == "__main__":
    main()
