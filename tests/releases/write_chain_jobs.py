"""Write unfinished jobs of several stages, and a split job, with a release: run it in a checkout of that release.

    git worktree add --detach OLD v0.5.0 && cd OLD && python HERE/write_chain_jobs.py HERE/0.5.0

All read noisy.mkv: 30 frames with a scene change shortly before the second segment, so that the warm-up crosses it.
Each job leaves NAME.mp4.osediff with its first 24 frames.
"""

import contextlib
import sys
from fractions import Fraction
from pathlib import Path
from unittest.mock import patch

import av
import cv2
import numpy as np
from click.testing import CliRunner, Result
from safetensors.numpy import save_file

sys.path.insert(0, "")
from cli.main import cli

SOURCE, PREFILTER = "noisy.mkv", "brighten.safetensors"
FRAMES, FINISHED, CUT = 30, 24, 21
JOBS = {
    "restored": ["--scale", "2"],
    "cascade": ["--scale", "4"],
    "prefiltered": ["--scale", "2", "--prefilter", PREFILTER],
    "prefiltered_cascade": ["--scale", "4", "--prefilter", PREFILTER, "--denoise", "0.6"],
}
SPLIT_JOBS = {"split": "restored", "split_cascade": "cascade"}
"""Planned, with the first segment made by `--segments`; each has the options of one of `JOBS`."""


def write_source(path: Path) -> None:
    """Encode two pans over blurred blocks, with noise, at the smallest size that the automatic controls restore."""
    rng = np.random.default_rng(0)
    walls = [cv2.resize(rng.integers(40, 200, (8, 16, 3), np.uint8), (192, 108)) for _ in range(2)]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=6, options={"crf": "22"})
        stream.codec_context.width = 64
        stream.codec_context.height = 48
        stream.codec_context.pix_fmt = "yuv420p"
        stream.time_base = Fraction(1, 6)
        for number in range(FRAMES):
            image = walls[number >= CUT][:48, number : number + 64] + rng.normal(0, 10, (48, 64, 1))
            frame = av.VideoFrame.from_ndarray(image.clip(0, 255).astype(np.uint8), format="rgb24")
            frame.pts, frame.time_base = number, Fraction(1, 6)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))


def write_prefilter(path: Path) -> None:
    """Write an x1 Compact model that adds 20 code values and little else. A job knows it by its exact weights."""
    width, tensors = 16, {}
    for layer, (outputs, inputs) in {0: (width, 3), 2: (width, width), 4: (3, width)}.items():
        weights = (np.arange(outputs * inputs * 9) % 7 - 3) / 64
        tensors[f"body.{layer}.weight"] = weights.reshape(outputs, inputs, 3, 3)
        tensors[f"body.{layer}.bias"] = np.full(outputs, 20 / 256 if outputs == 3 else 0)
    tensors |= {f"body.{layer}.weight": np.full(width, 0.25) for layer in (1, 3)}
    save_file({name: tensor.astype(np.float32) for name, tensor in tensors.items()}, path)


def run(command: str, name: str, *options: str) -> Result:
    """Run `upscale` or `plan` in the working folder, for the result NAME.mp4."""
    return CliRunner().invoke(cli, [command, SOURCE, "-o", f"{name}.mp4", "--device", "cpu", *options])


def write_jobs() -> None:
    from image_core.storage.sealed import read_sealed, write_sealed
    from osediff_video.types.progress import Progress

    def interrupting(frames: int, *more: float) -> Progress:
        if frames == FINISHED + 3:
            raise KeyboardInterrupt
        return Progress(frames, *more)

    for name, options in JOBS.items():
        with patch("osediff_video.run.video.Progress", interrupting):
            assert run("upscale", name, *options).exit_code != 0
    for name, job in SPLIT_JOBS.items():
        assert run("plan", name, *JOBS[job]).exit_code == 0
        assert run("upscale", name, *JOBS[job], "--segments", "0-0").exit_code == 0
        survey = read_sealed(path := Path(f"{name}.mp4.osediff", "survey.json"))
        survey["order"]["source"] = SOURCE  # was absolute
        write_sealed(path, survey)


if __name__ == "__main__":
    with contextlib.chdir(sys.argv[1]):
        write_source(Path(SOURCE))
        write_prefilter(Path(PREFILTER))
        write_jobs()
        for leftover in (Path(PREFILTER), *Path().glob("*.osediff/*lock*")):
            leftover.unlink()
