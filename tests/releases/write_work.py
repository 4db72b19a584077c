"""Write the unfinished work that a release leaves: run it in a checkout of that release.

    git worktree add --detach OLD v0.11.0 && cd OLD && python HERE/write_work.py OUT

OUT gets in.mkv, 60 frames of 10 seconds, and out.mkv.osediff, of which two of three segments are finished.
"""

import sys
from fractions import Fraction
from pathlib import Path

import av
import numpy as np

sys.path.insert(0, "")
from osediff_video import Encoding, upscale
from tests.support.plain_resize import PlainResize


def write_video(path: Path) -> None:
    """Encode a bar that walks over grey."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=6, options={"crf": "30"})
        stream.codec_context.width = 32
        stream.codec_context.height = 24
        stream.codec_context.pix_fmt = "yuv420p"
        stream.time_base = Fraction(1, 6)
        for number in range(60):
            image = np.full((24, 32, 3), 90, np.uint8)
            image[:, number % 28 : number % 28 + 4] = (230, 200, 40)
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = number, Fraction(1, 6)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))


def stop(progress: object) -> None:
    """Interrupt the work as Ctrl-C does."""
    if progress.frames >= 55:  # type: ignore[attr-defined]
        raise KeyboardInterrupt


if __name__ == "__main__":
    out = Path(sys.argv[1])
    out.mkdir(parents=True, exist_ok=True)
    write_video(out / "in.mkv")
    try:
        upscale(out / "in.mkv", out / "out.mkv", model=PlainResize(), encoding=Encoding("ffv1"), progress=stop)
    except KeyboardInterrupt:
        (out / "out.mkv.osediff" / "lock").unlink(missing_ok=True)
