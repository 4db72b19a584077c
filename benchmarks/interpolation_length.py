"""Interpolate an hour of tiny video from 23.976 to 60 fps; print frames, duration, audio offset and memory.

To save time the picture moves only for a second in ten minutes. A white frame near the end marks a known time.
"""

import argparse
import json
import tempfile
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import psutil

from osediff_video import Encoding, Progress, VideoOptions, upscale

RATE, SIDE, AUDIO_RATE = Fraction(24000, 1001), 32, 8000


def write_source(path: Path, frames: int) -> None:
    picture = np.random.default_rng(0).integers(30, 180, (SIDE // 4, SIDE // 4), np.uint8).repeat(4, 0).repeat(4, 1)
    with av.open(path, "w") as container:
        video = container.add_stream("libx264", RATE, {"preset": "ultrafast", "qp": "0"}, width=SIDE, height=SIDE)
        audio = container.add_stream("alac", AUDIO_RATE, layout="mono")
        for number in range(frames):
            picture = np.roll(picture, int(number % 14400 < 24), 1)
            planes = np.full((SIDE * 3 // 2, SIDE), 128, np.uint8)
            planes[:SIDE] = 235 if number == frames - 10 else picture
            container.mux(video.encode(av.VideoFrame.from_ndarray(planes, "yuv420p")))
            if number % 24 == 0:
                block = av.AudioFrame.from_ndarray(np.zeros((1, int(24 * AUDIO_RATE / RATE)), np.int16), "s16p", "mono")
                block.sample_rate, block.pts = AUDIO_RATE, int(number * AUDIO_RATE / RATE)
                container.mux(audio.encode(block))
        container.mux([*video.encode(), *audio.encode()])


def facts(path: Path) -> dict[str, float]:
    with av.open(path) as container:
        video, audio = container.streams.video[0], container.streams.audio[0]
        container.seek(max(0, container.duration - 3_000_000))
        white_s = next(frame.time for frame in container.decode(video) if frame.to_ndarray()[:SIDE].min() > 220)
        lengths = {f"{one.type}_s": round(float(one.duration * one.time_base), 4) for one in (video, audio)}
        return {"frames": video.frames, **lengths, "white_s": round(white_s, 4)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=3600)
    seconds, memory_mb = parser.parse_args().seconds, []

    def progress(state: Progress) -> None:
        if state.frames % (10 * seconds) == 5 * seconds:
            memory_mb.append(psutil.Process().memory_info().rss >> 20)

    with tempfile.TemporaryDirectory() as folder:
        source, target = Path(folder, "in.mp4"), Path(folder, "out.mp4")
        write_source(source, round(seconds * RATE))
        video = VideoOptions(interpolate="60", deinterlace="off", cuts="off")
        encoding = Encoding("x264", preset="ultrafast")
        result = upscale(source, target, model="none", scale=1, video=video, encoding=encoding, progress=progress)
        found = {"source": facts(source), "result": facts(target), "verification": str(result.verification)}
        print(json.dumps(found | {"memory_mb": memory_mb}))


if __name__ == "__main__":
    main()
