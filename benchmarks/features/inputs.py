"""Make the inputs of all features from one clip, with FFmpeg."""

import shutil
import subprocess
from pathlib import Path

FFMPEG = "ffmpeg", "-v", "error", "-y"
PHOTOS = 200


def write_inputs(clip: Path, size: str, frames: int, folder: Path) -> None:
    """Fill a folder. size: of the videos, such as "320x180"; the photograph has twice its width and height."""

    def convert(source: Path | str, words: str) -> None:
        subprocess.run([*FFMPEG, "-stream_loop", "-1", "-i", source, "-an", *words.split()], cwd=folder, check=True)

    for name in ("frames", "videos", "photos"):
        (folder / name).mkdir(parents=True)
    length = f"-frames:v {frames}"
    convert(clip.resolve(), f"-vf scale={size},setsar=1,setpts=N/25/TB -r 25 {length} -pix_fmt yuv420p clip.mp4")
    convert("clip.mp4", f"-vf noise=alls=14:allf=t -crf 20 {length} noisy.mp4")
    convert(
        "clip.mp4", f"-vf interlace -flags +ilme+ildct -c:v mpeg2video -q:v 3 -frames:v {frames // 2} interlaced.ts"
    )
    convert("clip.mp4", f"{length} frames/%d.png")
    convert("clip.mp4", "-vf scale=2*iw:2*ih -frames:v 1 -q:v 3 photo.jpg")
    convert("clip.mp4", "-vf scale=128:128 -frames:v 1 -q:v 3 small.jpg")
    convert("clip.mp4", f"-vf scale=iw/2:ih/2,hue=h=40*n,rotate=n -frames:v {PHOTOS} -q:v 3 photos/photo-%d-a.jpg")
    shutil.copy(folder / "clip.mp4", folder / "videos")
