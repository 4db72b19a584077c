"""Write a folder that `restore` has half finished: run it in a checkout of a release, with the archive's path."""

import os
import sys
import tarfile
import tempfile
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, os.getcwd())  # noqa: PTH109 - the release, and a str

from PIL import Image

from osediff_video import restore
from tests.support.media_files import sample_image, write_video


def interrupt(item, progress):
    if item.name == "c.mkv" and progress.kept:
        raise KeyboardInterrupt


with tempfile.TemporaryDirectory() as folder:
    family = Path(folder, "Family")
    family.mkdir()
    for number, name in enumerate(("a.jpg", "d.png")):
        Image.fromarray(sample_image(number, 24, 32)).save(family / name)
    write_video(family / "b.mkv", [0, 512, 1024], size=(24, 32))
    write_video(family / "c.mkv", [2560 * number for number in range(60)], rate=5, size=(16, 16))
    with suppress(KeyboardInterrupt):
        restore(family, model="none", progress=interrupt)
    with tarfile.open(sys.argv[1], "w:gz") as archive:
        for name in ("Family", "Family_restored"):
            archive.add(Path(folder, name), name)
