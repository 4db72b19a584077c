"""Write finished results and the user's records of them: run it in a checkout of a release.

    git worktree add --detach OLD v0.9.0 && cd OLD && python HERE/write_finished.py HERE/0.9.0/finished

Only the records by content are kept: those by path hold for one machine.
"""

import contextlib
import sys
from pathlib import Path
from unittest.mock import patch

from click.testing import CliRunner
from PIL import Image

sys.path.insert(0, "")
from cli.main import cli
from tests.support.media_files import sample_image, write_video

COMMANDS = {
    "video.mp4": "upscale in.mkv -o video.mp4 --scale 2",
    "frames": "upscale in.mkv -o frames/%03d.png --scale 2 --model none",
    "photos_x2": "upscale photos --scale 2 --model none",
    "images": "image photos -o images --scale 2",
}
"""By the result that each writes."""


def write_sources() -> None:
    write_video(Path("in.mkv"), [0, 512, 1024], size=(16, 16))
    Path("photos").mkdir()
    for number in (1, 2):
        Image.fromarray(sample_image(number, 16, 16)).save(f"photos/{number}.png")


def drop_paths(state: Path) -> None:
    from image_core.storage.sealed import read_sealed, write_sealed

    for path in state.glob("finished/*.json"):
        values = read_sealed(path)
        path.unlink()
        if path.stem == values["content"]:
            write_sealed(path, values | {"target": Path(values["target"]).name})


if __name__ == "__main__":
    out = Path(sys.argv[1]).absolute()
    out.mkdir()
    with contextlib.chdir(out), patch("platformdirs.user_state_path", return_value=out / "state"):
        write_sources()
        for command in COMMANDS.values():
            assert CliRunner().invoke(cli, [*command.split(), "--device", "cpu"]).exit_code == 0
    drop_paths(out / "state")
