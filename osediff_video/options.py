"""Define the settings of a video as a whole. Imports only the standard library, so that `--help` is instant."""

import math
import re
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING, Literal, get_args

from image_core.compat.former import deprecated_names
from image_core.options import Draws, check_range
from osediff_video.compat.deinterlace import BY_FIELDMATCH, FORMER_AUTO
from osediff_video.compat.names import accepts_positions_of_0_3_0
from osediff_video.encoding import Encoding

Temporal = Literal["pixel", "latent", "off"]
TEMPORALS: tuple[str, ...] = get_args(Temporal)
Layout = Literal["side", "split", "wipe"]
LAYOUTS: tuple[str, ...] = get_args(Layout)
Deinterlace = Literal["auto", "fields", "film", "on", "off"]
PipeFormat = Literal["matroska", "nut", "y4m"]
PIPE_FORMATS: tuple[str, ...] = get_args(PipeFormat)
DEINTERLACE: tuple[str, ...] = get_args(Deinterlace)

SHORT_SIDE = {"hd": 720, "fullhd": 1080, "fhd": 1080, "qhd": 1440, "uhd": 2160, "4k": 2160, "8k": 4320}
"""What people call sizes, beside 720p or 1080i."""

AUTO_SIZE = "auto"
LEAST_AUTO_SCALE, MOST_AUTO_SCALE = Fraction(6, 5), Fraction(9, 2)
"""From 900 lines up 1080p gains too little; 240 lines are the least that fill it."""

AUTO_CROP, LEAST_CROP_PX = "auto", 8
CROP = re.compile(r"(\d{1,6})[x×](\d{1,6})\+(\d{1,6})\+(\d{1,6})", re.ASCII)

HOURS = re.compile(
    r"(?:([\d.]+) ?(?:h|hrs?|hours?))? ?(?:([\d.]+) ?(?:m|min|minutes?))? ?(?:([\d.]+) ?(?:s|sec|seconds?))?", re.ASCII
)
"""Times such as 1h 2m 3s, 90 s or 1.5h."""

NTSC_RATES, ROUNDED_RATE = (24, 30, 48, 60, 120), Fraction(1, 200)
"""Rates that have a slower sister, and by how much people round it: 23.98 is 23.976..."""


@accepts_positions_of_0_3_0
@dataclass(frozen=True)
class VideoOptions:
    """Hold the input and temporal settings of a video. Raises ValueError for a value out of range.

    size: "1080p", "4k", a short side in pixels, WIDTHxHEIGHT, or "auto": 1080p for SD and 720p, 4k for 1080p. None is
        the scale of `UpscaleOptions`.
    start_s: beginning of the part to keep, in seconds from the first frame; None is its beginning.
    end_s: end of the part to keep, in seconds from the first frame; None is its end.
    deinterlace: "fields" is double-rate (bob), "on" single-rate, "film" inverse telecine, "off" none; "auto"
        detects which is needed.
    keep_rotation: keep the rotation as metadata instead of rotating the frames.
    temporal: "pixel" blends each output with the previous one along the optical flow, "latent" does so inside the
        model, "off" leaves frames as the model made them.
    temporal_strength: weight of the previous output in the temporal blend, between 0 and 1.
    shots: TOML file with per-scene settings.
    uncertainty: folder for an uncertainty map of each frame.
    draws: number of results that an uncertainty map compares, 2 to 256.
    seed: random seed for the draws.
    flow: optical flow method: "dis", or a file with weights of RAFT.
    cuts: scene changes: "auto" detects them, "off" assumes none, else a file with one time per line.
    fps: frame rate of an image sequence.
    pipe_format: format of standard output: "matroska", "nut" or "y4m".
    realtime: keep up with live input on standard output: late frames skip the UNet, or are only resized.
    latency_s: with `realtime`, how long after it is due a frame may be written, 0.05 to 60 seconds.
    strict: fail up front if anything would be lost.
    allow_damaged: accept a truncated video (affects only the exit code), and unreadable frames in an image sequence.
    fuse: multi-frame super-resolution before the model; None enables it for the lite models.
    record: write provenance metadata to the comment tag: version, model and scale.
    auto_size: where `size` is None, use "auto", and the scale only for the default name of the result. Presets set it;
        the argument `scale` of a function overrides it.
    from_preset: name of the bundled preset that these settings are based on; its jobs outlast changes to it.
    crop: part of the upright frame to keep, in its pixels: "720x360+0+60" is 720 wide and 360 high, 0 from the left and
        60 from the top. "auto" removes black bars. `size` and the scale apply to what is kept.
    keep_date: give the result the modification time of the source.
    reuse: the x2 models keep their result for frames and regions that differ only by codec noise.
    """

    size: str | None = None
    start_s: Fraction | None = None
    end_s: Fraction | None = None
    deinterlace: Deinterlace = "auto"
    keep_rotation: bool = False
    temporal: Temporal = "pixel"
    temporal_strength: float = 0.7
    shots: str | None = None
    uncertainty: str | None = None
    draws: int = Draws.count
    seed: int = Draws.seed
    flow: str = "dis"
    cuts: str = "auto"
    fps: Fraction = Fraction(25)
    pipe_format: PipeFormat = "matroska"
    realtime: bool = False
    latency_s: float = 0.5
    strict: bool = False
    allow_damaged: bool = False
    fuse: bool | None = None
    record: bool = True  # new fields go last: programs may pass these by position
    auto_size: bool = False
    from_preset: str | None = field(default=None, compare=False)
    crop: str | None = None
    keep_date: bool = False
    reuse: bool = True

    @property
    def needs_torch(self) -> bool:
        """Return whether these settings need PyTorch with any model: single frames, or optical flow by RAFT."""
        return self.fuse is False or self.flow != "dis"

    def __post_init__(self) -> None:
        if self.deinterlace not in (*DEINTERLACE, FORMER_AUTO, *BY_FIELDMATCH.values()):
            raise ValueError(f"deinterlace must be one of {', '.join(DEINTERLACE)}, got {self.deinterlace!r}")
        if self.temporal not in TEMPORALS:
            raise ValueError(f"temporal must be one of {', '.join(TEMPORALS)}, got {self.temporal!r}")
        if self.fuse and (self.temporal == "off" or self.realtime):
            raise ValueError("fuse needs the optical flow of the temporal blend, and more time than realtime has")
        if not 0 < self.fps <= 1000:
            raise ValueError(f"fps must be above 0, up to 1000, got {float(self.fps):g}")
        if not 0 < self.temporal_strength < 1:
            raise ValueError(f"temporal_strength must be between 0 and 1, got {self.temporal_strength:g}")
        Draws(self.draws, self.seed)
        check_range("latency_s", self.latency_s, 0.05, 60)
        if self.latency_s != VideoOptions.latency_s and not self.realtime:
            raise ValueError("latency_s does nothing without realtime; add that, or leave it out")
        if self.realtime and (self.temporal == "latent" or self.uncertainty):
            raise ValueError("realtime has no time for temporal latent or uncertainty; leave it or them out")
        if (self.start_s or 0) < 0:
            raise ValueError(f"start must not be negative, got {float(self.start_s or 0):g} s")
        if self.end_s is not None and self.end_s <= (self.start_s or 0):
            raise ValueError(f"end ({float(self.end_s):g} s) must be after start ({float(self.start_s or 0):g} s)")
        if self.size is not None:
            parse_size(self.size, 100, 100)
        if self.crop not in (None, AUTO_CROP):
            parse_crop(str(self.crop), " or auto")

    @property
    def effective_size(self) -> str | None:
        """Return the size of the result; None where the scale decides."""
        return self.size or (AUTO_SIZE if self.auto_size else None)


@dataclass(frozen=True)
class Order:
    """Hold what is to be made of one video: it travels whole from the command to the plan, and on to other machines.

    source: a video, an image sequence, or a pipe.
    target: where the result goes; it may name the frames in its folder, as out/%06d.tif does.
    scale: output size / input size, where `options` name no size.
    overwrite: an existing target may be replaced.
    restart: unfinished work is discarded, and says nothing of how to go on.
    """

    source: Path
    target: Path
    scale: float
    encoding: Encoding = field(default_factory=Encoding)
    options: VideoOptions = field(default_factory=VideoOptions)
    overwrite: bool = False
    restart: bool = False


def parse_size(words: str, height: int, width: int, aspect: Fraction | int = 1) -> tuple[int, int]:
    """Return height and width of the output for an input of this size and sample aspect ratio.

    A name such as 1080p is a 16:9 frame, turned like the input, into which the picture fits with square pixels. A bare
    number is the short side. Computed sides are even. Raises ValueError for words that are no size.
    """
    plain = re.sub(r"\s|(?<=[a-z])[_-](?=[a-z])|px$", "", words.lower())
    if plain == AUTO_SIZE:
        return parse_size(standard_size(height, width, aspect), height, width, aspect)
    if exact := re.fullmatch(r"(\d{1,6})(?:px)?[x×*:](\d{1,6})", plain, re.ASCII):
        return int(exact[2]), int(exact[1])
    if percent := re.fullmatch(r"(\d{1,6})%", plain, re.ASCII):
        raise ValueError(f"size {words} is asked for as --scale {int(percent[1]) / 100:g}")
    match = re.fullmatch(r"(\d{1,6})[pi]?", plain, re.ASCII)
    short = int(match[1]) if match else SHORT_SIDE.get(plain, 0)
    if not short:
        raise ValueError(f"size must be like 1080p, 4k, 1080, 1920x1080 or auto, got {words!r}")
    if plain.isdigit():
        long = nearest_even(Fraction(short * max(height, width), min(height, width)))
        return (short, long) if height <= width else (long, short)
    shown = Fraction(width * aspect)
    shorter, longer = sorted((shown, Fraction(height)))
    factor = min(short / shorter, nearest_even(Fraction(short * 16, 9)) / longer)
    return nearest_even(height * factor), nearest_even(shown * factor)


def standard_size(height: int, width: int, aspect: Fraction | int = 1) -> str:
    """Return the size that "auto" stands for, with square pixels: 1080p for SD and 720p, 4k for 1080p and above.

    Below 240 lines it is 720p, below 160 four times the input. What exceeds 4K keeps its size.
    """
    factors = {name: Fraction(parse_size(name, height, width, aspect)[0], height) for name in ("720p", "1080p", "4k")}
    for name, least in (("1080p", LEAST_AUTO_SCALE), ("720p", LEAST_AUTO_SCALE), ("4k", 1)):
        if least <= factors[name] <= MOST_AUTO_SCALE:
            return name
    scale = 4 if factors["4k"] > 1 else 1
    sides = width * max(Fraction(aspect), Fraction(1)), height / min(Fraction(aspect), Fraction(1))
    return "x".join(str(math.ceil(side * scale / 2) * 2) for side in sides)


def parse_crop(words: str, others: str = "") -> tuple[int, int, int, int]:
    """Return left, top, width and height of "300x120+640+200". others: for the message. Raises ValueError."""
    match = CROP.fullmatch("".join(words.lower().split()))
    if match is None or min(int(match[1]), int(match[2])) < LEAST_CROP_PX:
        raise ValueError(
            f"crop must be like 300x120+640+200{others}, at least {LEAST_CROP_PX} pixels a side, got {words[:40]!r}"
        )
    wide, high, left, top = map(int, match.groups())
    return left, top, wide, high


def nearest_even(side: Fraction) -> int:
    return max(2, round(side / 2) * 2)


def parse_time(words: str) -> Fraction:
    """Return the seconds of "90", "1:30", "0:01:30.5", "00:01:30,500" or "1m30s". Raises ValueError."""
    plain = re.sub(r"\s+", " ", words.strip().lower().replace(",", "."))
    parts = plain.split(":")
    if (units := HOURS.fullmatch(plain)) and plain:
        parts = [part or "0" for part in units.groups()]
    try:
        numbers = [parse_number(part) for part in parts]
    except ValueError:
        numbers = []
    if len(numbers) == 4:
        raise ValueError(f"{words[:40]!r} counts frames; give them as a part of the second, such as 0:01:30.5")
    if not 1 <= len(numbers) <= 3 or any(number < 0 for number in numbers):
        raise ValueError(f"expected a time such as 90, 1:30 or 0:01:30.5, got {words[:40]!r}")
    return sum((number * 60**power for power, number in enumerate(reversed(numbers))), Fraction(0))


def parse_segments(words: str) -> range:
    """Return the numbers that "12-17" or "12" names, both ends included. Raises ValueError."""
    match = re.fullmatch(r"(\d{1,9})(?:-(\d{1,9}))?", words.strip(), re.ASCII)
    if match is None or int(match[2] or match[1]) < int(match[1]):
        raise ValueError(f"expected segments such as 0-14 or 7, got {words[:40]!r}")
    return range(int(match[1]), int(match[2] or match[1]) + 1)


def parse_rate(words: str) -> Fraction:
    """Return the frames a second of "25 fps", "30000/1001", or "23.976", which means 24000/1001. Raises ValueError."""
    words = re.sub(r"\s*(fps|hz|p)$", "", words.strip().lower())
    return parse_number(words) if "/" in words else exact_rate(parse_number(words))


def exact_rate(rate: Fraction) -> Fraction:
    """Return the rate that is meant: those of NTSC are a whole number by 1.001, and people write them short."""
    nominal = round(rate) * Fraction(1000, 1001)
    return nominal if round(rate) in NTSC_RATES and abs(rate - nominal) < ROUNDED_RATE else rate


def parse_number(words: str) -> Fraction:
    """Return the exact value of "24", "23.976", "23,976" or "30000/1001": at most 9 digits on each side.

    No exponents: an exact number of a million digits takes minutes, and nobody means it. Raises ValueError.
    """
    plain = words.strip().replace(",", ".")
    match = re.fullmatch(r"(\d{1,9}(?:\.\d{0,9})?|\.\d{1,9})(?:/0*([1-9]\d{0,8}))?", plain, re.ASCII)
    if match is None:
        raise ValueError(f"expected a number such as 24, 23.976 or 30000/1001, got {words[:40]!r}")
    return Fraction(match[1]) / int(match[2] or 1)


if not TYPE_CHECKING:  # which would accept any name
    __getattr__ = deprecated_names(
        __name__, {"FilmOptions": f"{__name__}:VideoOptions"}, "is of version 0.1.0; use VideoOptions"
    )
