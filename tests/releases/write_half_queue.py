"""Write a home folder in which `gui` has half finished its queue: run it in a release, with the archive's path.

The web UI was started in ~/Family, and writes to ~/Videos. It has finished a.jpg and one segment of b.mkv, and c.png
waits. The stored queue has HOME in place of the home folder. The note of where the originals are is left out:
it holds for one machine.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from urllib.request import urlopen

sys.path.insert(0, os.getcwd())  # noqa: PTH109 - the release, and a str

from PIL import Image

from tests.support.media_files import sample_image, write_video

with tempfile.TemporaryDirectory() as folder:
    family = Path(folder, "Family")
    family.mkdir()
    for number, name in enumerate(("a.jpg", "c.png")):
        Image.fromarray(sample_image(number, 24, 32)).save(family / name)
    write_video(family / "b.mkv", [2560 * number for number in range(60)], rate=5, size=(16, 16))
    environment = {"HOME": folder, "PYTHONPATH": str(Path.cwd())}
    command = [sys.executable, "-m", "osediff_video", "gui", "--port", "0"]
    with subprocess.Popen(command, cwd=family, env=environment, stderr=subprocess.PIPE, text=True) as process:
        address, _, query = process.stderr.readline().split()[0].partition("/?")
        files = [{"source": name, "controls": {}} for name in ("a.jpg", "b.mkv", "c.png")]
        urlopen(f"{address}/api/restore?{query}", json.dumps({"files": files, "earlier": "ask"}).encode()).close()
        while not list(Path(folder).glob("Videos/Restored/**/b.mp4.osediff/00000.mkv")):
            time.sleep(0.005)
        process.send_signal(signal.SIGINT)
    for entry in Path(folder).glob(".local/state/osediff/page/*/*.json"):
        entry.write_text(entry.read_text().replace(folder, "HOME"))
    shutil.rmtree(Path(folder, ".local/state/osediff/originals"))
    with tarfile.open(sys.argv[1], "w:gz") as archive:
        for name in ("Family", "Videos", ".local/state"):
            archive.add(Path(folder, name), name)
