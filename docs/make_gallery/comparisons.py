"""What each picture shows. Its commands are those of the gallery that read its source."""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path

from docs.make_gallery.sources import Photo, Video, age_film, interlace_frames

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs" / "gallery.md"

BEE = "video/train/bee.mp4"  # held out by the recipes, like the cars
CARS = "video/train/motorway.mp4"
BLOCKS = "video/clips/sam2_03_blocks.mp4"
DOG = "video/clips/sam2_01_dog.mp4"
FOOTBALL = "video/clips/sam2_05_default_juggle.mp4"
FLOWER = "val/kodak24/kodim07.png"
RAFT = "val/kodak24/kodim14.png"
LIGHTHOUSE = "val/kodak24/kodim21.png"
PARROTS = "val/kodak24/kodim23.png"

TAPE = (
    "scale=320:480,scale=640:480,gblur=sigma=2:sigmaV=0.5:planes=6,chromashift=cbh=2:crh=2,"
    "unsharp=7:3:1.2,noise=alls=12:allf=t"
)
PAN = "loop=9:1,crop=480:320:120+2*n:60+n,scale=120:80:out_color_matrix=bt709,format=yuv420p"
LANCZOS = "Before (Lanczos resize)"

Box = tuple[int, int, int, int]
"""Left, top, right and bottom, in pixels of the result."""


@dataclass(frozen=True)
class Comparison:
    """A source beside the result of each of its commands."""

    source: Video | Photo
    crop: Box
    frames: range = range(1)
    """Of the result. More than one make an animation."""
    labels: tuple[str, ...] = (LANCZOS, "After")
    strip: Box | None = None
    """Shown below for a few consecutive frames, so that a change over time can be seen without playback."""
    plots_brightness: bool = False
    keyframes_only: bool = True
    """Other frames of a WebP are smaller, but skip slight changes, which would hide noise and flicker."""
    shows_original: bool = False
    """Adds the undamaged photograph as the last panel."""

    def find_commands(self) -> list[list[str]]:
        """Return the arguments of each command that the gallery prints for the source."""
        text = PAGE.read_text(encoding="utf-8")
        lines = re.findall(r"^osediff-video (.+)$", text, re.MULTILINE)
        commands = [shlex.split(line, comments=True) for line in lines]
        return [words for words in commands if words[1:2] == [self.source.name]]


def locate_picture(name: str) -> Path:
    """Return the file of a comparison. The one that the web UI shows has to be inside the installed package."""
    folder = "cli/web_ui/static" if name == "models" else "docs/pictures"
    return ROOT / folder / f"{name}.webp"


COMPARISONS = {
    "default": Comparison(
        Video("blocks.mp4", BLOCKS, range(28), "scale=256:144,noise=alls=14:allf=t", fps=12),
        crop=(164, 50, 580, 324),
        frames=range(6, 25),
    ),
    "noise": Comparison(
        Video("bee.mp4", BEE, range(20, 32), "scale=284:160,noise=alls=18:allf=t"),
        crop=(50, 8, 466, 320),
        frames=range(6, 7),
    ),
    "compression": Comparison(
        Video("cars.mp4", CARS, range(12), "crop=640:360:640:240,scale=256:144", fps=25, codec="mpeg4", quality=10),
        crop=(410, 140, 686, 390),
        labels=(LANCZOS, "After, standard", "After, best"),
        frames=range(6, 7),
    ),
    "tape": Comparison(
        Video("capture.mkv", BLOCKS, range(226, 238), f"crop=960:720,{TAPE}"),
        crop=(470, 370, 886, 650),
        frames=range(6, 7),
    ),
    "deinterlacing": Comparison(
        Video("dog.mkv", DOG, range(156, 180), "scale=426:240", fps=15, quality=16, damage=interlace_frames),
        crop=(40, 56, 456, 390),
        frames=range(12, 13),
    ),
    "film": Comparison(
        Video("reel.mp4", DOG, range(0, 30), "crop=840:560:60:70,scale=420:280", fps=18, damage=age_film),
        crop=(2, 0, 418, 280),
        frames=range(6, 23),
        labels=("Before", "After"),
        plots_brightness=True,
    ),
    "color": Comparison(
        Photo("lighthouse.jpg", LIGHTHOUSE, (420, 280), quality=92, is_faded=True),
        crop=(2, 2, 418, 278),
        labels=("Before", "After"),
    ),
    "slow-motion": Comparison(
        Video("football.mp4", FOOTBALL, range(42, 54), "crop=720:720:400:0,scale=360:360", fps=24, quality=16),
        crop=(30, 20, 330, 356),
        frames=range(4, 32),
        labels=("Before (frames repeated)", "After"),
        strip=(112, 240, 172, 316),
        keyframes_only=False,
    ),
    "photograph": Comparison(
        Photo("parrots.jpg", PARROTS, (288, 192), quality=60),
        crop=(140, 240, 416, 540),
        labels=(LANCZOS, "Standard", "Best"),
    ),
    "models": Comparison(
        Video("flower.mp4", FLOWER, range(1), f"{PAN},noise=alls=10:allf=t", quality=18),
        crop=(90, 70, 380, 270),
        frames=range(6, 7),
        labels=(LANCZOS, "Fast", "Standard", "Best"),
    ),
    "failure": Comparison(
        Photo("raft.jpg", RAFT, (192, 128), quality=70),
        crop=(190, 110, 466, 400),
        labels=(LANCZOS, "After", "Original"),
        shows_original=True,
    ),
}
