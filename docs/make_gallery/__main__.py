"""Run the commands of docs/gallery.md on damaged sources, and make the pictures from their results.

python -m docs.make_gallery --data DATA [NAME ...], from the project's root
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from PIL import Image

from benchmarks.support.methods import peers_installed
from docs.make_gallery.comparisons import COMPARISONS, ROOT, Comparison, locate_picture
from docs.make_gallery.panels import (
    STRIP_FRAMES,
    add_brightness_plot,
    add_strip,
    join_panels,
    read_frames,
    save_animation,
)


def run_command(words: list[str], folder: Path) -> Path:
    """Run the program in a folder, and return the file that it wrote."""
    before = set(folder.iterdir())
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    subprocess.run([sys.executable, "-m", "cli", *words], cwd=folder, env=environment, check=True)
    (result,) = (path for path in folder.glob("[!.]*") if path not in before)
    return result


def cut_panels(comparison: Comparison, files: list[Path]) -> list[list[Image.Image]]:
    """Return the panels of each frame. All files are brought to the size and frame rate of the second."""
    clips = [read_frames(file) for file in files]
    result = clips[1]
    columns = []
    for clip in clips:
        repeats = round(len(result) / len(clip))
        frames = [clip[number // repeats] for number in comparison.frames]
        frames = [frame.resize(result[0].size, Image.Resampling.LANCZOS) for frame in frames]
        panels = [frame.crop(comparison.crop) for frame in frames]
        if comparison.strip:
            strip = [frame.crop(comparison.strip) for frame in frames[:STRIP_FRAMES]]
            panels = [add_strip(panel, strip) for panel in panels]
        if comparison.plots_brightness:
            panels = add_brightness_plot(panels)
        columns.append(panels)
    return [list(panels) for panels in zip(*columns, strict=True)]


def save_picture(name: str, files: list[Path]) -> None:
    comparison = COMPARISONS[name]
    frames = cut_panels(comparison, files)
    sheets = [join_panels(panels, comparison.labels) for panels in frames]
    path = locate_picture(name)
    if len(sheets) > 1:
        save_animation(sheets, comparison.source.fps, path, comparison.keyframes_only)
    else:
        sheets[0].save(path, lossless=True)


def make_files(comparison: Comparison, data: Path, folder: Path) -> list[Path]:
    """Write the source and its results into a new folder, and return the file of each panel."""
    source = folder / comparison.source.name
    folder.mkdir(parents=True)
    comparison.source.write(data, source)
    results = [run_command(words, folder) for words in comparison.find_commands()]
    originals = [data / comparison.source.material] if comparison.shows_original else []
    return [source, *results, *originals]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(COMPARISONS)}; default: all")
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="copy the sources and results there")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - set(COMPARISONS):
        parser.error(f"no such picture: {', '.join(sorted(unknown))}")
    with peers_installed(arguments.data), tempfile.TemporaryDirectory() as folder:
        for name in arguments.names or COMPARISONS:
            files = make_files(COMPARISONS[name], arguments.data, Path(folder, name))
            save_picture(name, files)
        if arguments.keep:
            shutil.copytree(folder, arguments.keep, dirs_exist_ok=True)


if __name__ == "__main__":
    main()
