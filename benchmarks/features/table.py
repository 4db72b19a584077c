"""List what is timed. The commands run in a folder with the files of `inputs.py`, and write below `out`."""

from typing import Literal, NamedTuple


class Feature(NamedTuple):
    """Hold one row.

    ours: the words after `osediff-video`, a function of `calls.py`, or a method of `WebUi`.
    other: the words after `ffmpeg`; or, if it begins with `pillow`, a function of `calls.py`.
    """

    interface: Literal["command", "python", "web"]
    ours: str
    other: str


ENCODE = "-preset ultrafast -crf 16 out/a.mp4"
ENCODE_AS_DEFAULT = "-preset faster -crf 16 out/a.mp4"
DOUBLE = "scale=2*iw:2*ih:flags=lanczos"
DECODE = "-i clip.mp4 -f null -"
DOUBLE_CLIP = f"-i clip.mp4 -vf {DOUBLE} {ENCODE}"
DOUBLE_FRAME = f"-ss 1 -i clip.mp4 -frames:v 1 -vf {DOUBLE} out/a.png"
DOUBLE_SECOND = f"-i clip.mp4 -t 1 -vf {DOUBLE} {ENCODE}"
SCORE = "-i noisy.mp4 -i clip.mp4 -lavfi [0][1]psnr;[0][1]ssim -f null -"
OUTPUT = "-o out/a.mp4 --preset ultrafast"


def upscale(options: str, filters: str = DOUBLE, source: str = "clip.mp4") -> Feature:
    return Feature("command", f"upscale {source} {OUTPUT} {options}", f"-i {source} -vf {filters} {ENCODE}")


def repair(options: str, filters: str, source: str = "clip.mp4") -> Feature:
    return upscale(f"--model none --scale 1 {options}", filters, source)


def convert(source: str, target: str, other: str) -> Feature:
    return Feature("command", f"upscale {source} -o {target} --model none --scale 1", other)


FEATURES = {
    "--help": Feature("command", "--help", "-h"),
    "probe": Feature("command", "probe clip.mp4", "-i clip.mp4 -t 0 -f null -"),
    "upscale x2": upscale("--scale 2"),
    "upscale x2, default encoder": Feature(
        "command", "upscale clip.mp4 -o out/a.mp4 --scale 2", f"-i clip.mp4 -vf {DOUBLE} {ENCODE_AS_DEFAULT}"
    ),
    "upscale x2, noisy": upscale("--scale 2", source="noisy.mp4"),
    "upscale x2, noisy, fast": upscale("--scale 2 --model fast", source="noisy.mp4"),
    "upscale x2, best": upscale("--scale 2 --model best"),
    "upscale x4, 8 frames": Feature(
        "command",
        f"upscale clip.mp4 {OUTPUT} --scale 4 --end 0.32",
        f"-i clip.mp4 -t 0.32 -vf scale=4*iw:4*ih:flags=lanczos {ENCODE}",
    ),
    "--model none x2": upscale("--scale 2 --model none"),
    "no processing": repair("", "null"),
    "deinterlacing network": repair("--deinterlace fields --deinterlacer network", "bwdif", "interlaced.ts"),
    "--deinterlacer bwdif": repair("--deinterlace fields --deinterlacer bwdif", "bwdif", "interlaced.ts"),
    "--deflicker": repair("--deflicker", "deflicker"),
    "--despot": repair("--despot", "tmedian"),
    "--dedot": repair("--dedot", "dedot"),
    "--stabilize": repair("--stabilize", "deshake"),
    "--restore-color": repair("--restore-color", "normalize"),
    "--grain": repair("--grain 1", "noise=c0s=4:c0f=t"),
    "--interpolate 2x": repair("--interpolate 2x", "minterpolate=50"),
    "to GIF": convert(
        "clip.mp4", "out/a.gif", "-i clip.mp4 -lavfi split[a][b];[a]palettegen[p];[b][p]paletteuse out/a.gif"
    ),
    "to PNG": convert("clip.mp4", "out/frames/", "-i clip.mp4 out/%d.png"),
    "from PNG": convert(
        "frames", "out/a.mp4 --preset ultrafast --fps 25", f"-i frames/%d.png -pix_fmt yuv420p {ENCODE}"
    ),
    "image x2": Feature("command", "image photo.jpg -o out/a.jpg --scale 2", "pillow_image"),
    "image x2, to PNG": Feature("command", "image photo.jpg -o out/a.png --scale 2", "pillow_png"),
    "image x2, --faces": Feature("command", "image photo.jpg -o out/a.jpg --scale 2 --faces", "pillow_image"),
    **{
        f"image, {model}": Feature("command", f"image small.jpg -o out/a.jpg --model {model}", "pillow_small")
        for model in ("sd21", "pisa-sr", "adcsr", "seedvr2")
    },
    "still x2": Feature("command", "still clip.mp4 --at 1 --scale 2 -o out/a.png", DOUBLE_FRAME),
    "preview x2": Feature("command", "preview clip.mp4 --seconds 1 --scale 2 -o out/a.mp4", DOUBLE_SECOND),
    "preview x2, --model none": Feature(
        "command", "preview clip.mp4 --seconds 1 --scale 2 --model none -o out/a.mp4", DOUBLE_SECOND
    ),
    "compare": Feature(
        "command", f"compare noisy.mp4 clip.mp4 {OUTPUT}", f"-i noisy.mp4 -i clip.mp4 -lavfi hstack {ENCODE}"
    ),
    "eval, PSNR and SSIM": Feature("command", "eval noisy.mp4 clip.mp4 --metrics psnr_y,ssim_y", SCORE),
    "eval": Feature("command", "eval noisy.mp4 clip.mp4", SCORE),
    "restore --dry-run": Feature("command", "restore videos -o out --dry-run", DECODE),
    "restore --dry-run, 200 photos": Feature("command", "restore photos -o out --dry-run", "pillow_headers"),
    "restore, 200 photos": Feature("command", "restore photos -o out --model none --scale 2", "pillow_folder"),
    "restore": Feature("command", "restore videos -o out --model none --scale 2 --preset ultrafast", DOUBLE_CLIP),
    "watch": Feature(
        "command", "watch videos -o out --once --settle 0.1 --model none --scale 2 --preset ultrafast", DOUBLE_CLIP
    ),
    "finetune, least time": Feature(
        "command", "finetune frames -o out/model --minutes 0.1", "-i frames/%d.png -f null -"
    ),
    "probe()": Feature("python", "probe", "-i clip.mp4 -t 0 -f null -"),
    "upscale()": Feature("python", "upscale", DOUBLE_CLIP),
    "upscale_frames()": Feature("python", "upscale_frames", "pillow_frames"),
    "upscale_image()": Feature("python", "upscale_image", "pillow_image"),
    "upscale_frames(), arrays beside torch": Feature("python", "upscale_arrays", "pillow_frames"),
    "upscale_frames(), tensors": Feature("python", "upscale_tensors", "pillow_frames"),
    "upscale_frames(), float tensors": Feature("python", "upscale_floats", "pillow_frames"),
    "upscale_frames(), PyAV": Feature("python", "upscale_av_frames", "pillow_frames"),
    "upscale_frames(), delay of 2": Feature("python", "upscale_live", "pillow_frames"),
    "upscale_image(), arrays beside torch": Feature("python", "upscale_each_array", "pillow_frames"),
    "upscale_image(), tensors": Feature("python", "upscale_each_tensor", "pillow_frames"),
    "upscale_image(), bytes": Feature("python", "upscale_bytes", "pillow_image"),
    "web: start": Feature("web", "start", "-h"),
    "web: open a file": Feature("web", "open_file", DECODE),
    "web: live frame": Feature("web", "show_frame", DOUBLE_FRAME),
    "web: preview": Feature("web", "preview", DOUBLE_SECOND),
    "web: job": Feature("web", "restore", f"-i clip.mp4 -vf {DOUBLE} {ENCODE_AS_DEFAULT}"),
}
