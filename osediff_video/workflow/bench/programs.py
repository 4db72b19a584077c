"""Build the command lines that `bench` times. All of them encode with x264 at the same settings."""

import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from image_core.errors import MediaError
from osediff_video.workflow.bench.peers import CRF, FIRST_FRAME, PRESET, onnx_network, peer_network


@dataclass(frozen=True)
class Program:
    """Hold a command line.

    counted: a video with as many frames as it makes. mark: what it prints when its first frame goes to the encoder.
    """

    command: Sequence[str]
    counted: Path
    mark: str = FIRST_FRAME


def upscale_command(source: Path, target: Path, flags: Sequence[str]) -> Program:
    """Return `osediff-video upscale` as a user runs it."""
    command = [sys.executable, "-m", "osediff_video", "upscale", str(source), "-o", str(target), "--overwrite"]
    return Program([*command, "--json", *flags], target, '"progress"')


def lanczos_command(source: Path, target: Path, size: tuple[int, int]) -> Program:
    """Return FFmpeg's Lanczos to a height and width: the least that an upscaler can take."""
    scale = ["-vf", f"scale={size[1]}:{size[0]}:flags=lanczos"]
    encoding = ["-c:v", "libx264", "-crf", str(CRF), "-preset", PRESET, "-pix_fmt", "yuv420p"]
    return Program(
        ["ffmpeg", "-v", "error", "-y", "-i", str(source), "-an", "-sn", *scale, *encoding, str(target)], target
    )


def loop_command(function: str, source: Path, target: Path, *arguments: object) -> Program:
    """Return a call of a function of `peers`."""
    call = f"{function}(*{(str(source), str(target), *arguments)!r})"
    command = [sys.executable, "-c", f"from osediff_video.workflow.bench.peers import {function}; {call}"]
    return Program(command, target)


def check_installed(against: Sequence[str], span_file: Path | None) -> None:
    """Raise MediaError or ModelNotFoundError for a program that cannot run, before anything is measured."""
    if "lanczos" in against and shutil.which("ffmpeg") is None:
        raise MediaError("--against lanczos runs ffmpeg, which is not on PATH; install FFmpeg, or leave it out")
    if "peer" in against:
        peer_network()
    if "span" in against:
        onnx_network(span_file)
