"""Write an unfinished `--tv` job of a release: run it in a checkout of that release.

    git worktree add --detach OLD v0.10.0 && cd OLD && python HERE/write_tv_job.py HERE/0.10.0

It reads in.mkv of write_work.py, and leaves tv.mp4.osediff with the first 24 of 60 frames.
"""

import contextlib
import sys
from pathlib import Path

sys.path.insert(0, "")
from osediff_video import Encoding, Progress, Result, upscale


def run(folder: Path, stop_at: int | None = None) -> Result:
    """Run or resume the job. stop_at: the frame at which it is interrupted, as by Ctrl-C."""

    def watch(progress: Progress) -> None:
        if progress.frames == stop_at:
            raise KeyboardInterrupt

    encoding = Encoding(tv=True)
    return upscale(folder / "in.mkv", folder / "tv.mp4", model="none", scale=2, encoding=encoding, progress=watch)


if __name__ == "__main__":
    out = Path(sys.argv[1])
    with contextlib.suppress(KeyboardInterrupt):
        run(out, stop_at=27)
    (out / "tv.mp4.osediff" / "lock").unlink(missing_ok=True)
