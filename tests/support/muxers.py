"""Run the programs that write users' files. A test skips where one is not installed."""

import shutil
import subprocess

import pytest


def run_program(folder, program, arguments):
    if not shutil.which(program):
        pytest.skip(f"needs {program}")
    done = subprocess.run([program, *arguments.split()], cwd=folder, capture_output=True, timeout=120, check=False)
    warns = program == "mkvmerge" and done.returncode == 1
    assert warns or not done.returncode, (arguments, done.stderr, done.stdout)
    return done.stdout


def ffmpeg(folder, arguments):
    return run_program(folder, "ffmpeg", f"-nostdin -v error -y {arguments}")


def mkvmerge(folder, arguments):
    return run_program(folder, "mkvmerge", f"-q {arguments}")
