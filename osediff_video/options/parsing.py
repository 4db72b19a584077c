"""Parse sizes, crops, ratios, times and rates as people type them. Standard library only, for an instant `--help`."""

import math
import re
from contextlib import suppress
from fractions import Fraction

SHORT_SIDE = {"hd": 720, "fullhd": 1080, "fhd": 1080, "qhd": 1440, "uhd": 2160, "4k": 2160, "8k": 4320}
"""What people call sizes, beside 720p or 1080i."""

AUTO_SIZE = "auto"
LEAST_AUTO_SCALE, MOST_AUTO_SCALE = Fraction(6, 5), Fraction(9, 2)
"""From 900 lines up 1080p gains too little; 240 lines are the least that fill it."""

AUTO_CROP, LEAST_CROP_PX = "auto", 8
CROP = re.compile(r"(\d{1,6})[x×](\d{1,6})\+(\d{1,6})\+(\d{1,6})", re.ASCII)

AUTO_ASPECT, MOST_ASPECT = "auto", 10
ROUNDED_ASPECTS, ROUNDED_ASPECT = (Fraction(4, 3), Fraction(5, 3), Fraction(16, 9), Fraction(9, 16)), Fraction(1, 200)
"""Ratios that people write as decimals, and by how much they round them: 1.33 is 4:3."""

HOURS = re.compile(
    r"(?:([\d.]+) ?(?:h|hrs?|hours?))? ?(?:([\d.]+) ?(?:m|min|minutes?))? ?(?:([\d.]+) ?(?:s|sec|seconds?))?", re.ASCII
)
"""Times such as 1h 2m 3s, 90 s or 1.5h."""

NTSC_RATES, ROUNDED_RATE = (24, 30, 48, 60, 120), Fraction(1, 200)
"""Rates that have a slower sister, and by how much people round it: 23.98 is 23.976..."""

MOST_RATE, MOST_FACTOR = 240, 16
"""The limits of frame interpolation."""

AUTO_SHIFT = "auto"
MAX_SHIFT_PX = 32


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


def parse_rotation(words: str) -> str | None:
    """Return "90", "180" or "270" degrees clockwise, or None for 0; -90 is 270. Raises ValueError."""
    if not (match := re.fullmatch(r"([-+]?(?:0|90|180|270|360))(?:\.0*)?°?", words.strip())):
        raise ValueError(f"rotate must be 90, 180 or 270 degrees clockwise, got {words[:40]!r}")
    degrees = int(match[1]) % 360
    return str(degrees) if degrees else None


def parse_aspect(words: str) -> str:
    """Return "auto", or an aspect ratio in one spelling: 4/3, 4x3 and 1.33 are all "4:3". Raises ValueError."""
    return AUTO_ASPECT if words.strip().lower() == AUTO_ASPECT else aspect_words(aspect_ratio(words))


def aspect_ratio(words: str) -> Fraction:
    """Return width / height of "4:3", "16x9", "4/3", "2.35:1" or "1.33". Raises ValueError."""
    sides = re.split(r"[:/x×]", re.sub(r"(?<=[.,]\d{6})\d+", "", words.lower()))
    try:
        width, height = map(parse_number, sides if len(sides) > 1 else [*sides, "1"])
    except ValueError:
        width = height = Fraction(0)
    if not height or not Fraction(1, MOST_ASPECT) <= width / height <= MOST_ASPECT:
        limits = f"from 1:{MOST_ASPECT} to {MOST_ASPECT}:1"
        raise ValueError(f"aspect must be auto or like 4:3, 16:9 or 2.35, {limits}, got {words[:40]!r}")
    ratio = width / height
    rounded = (exact for exact in ROUNDED_ASPECTS if height == 1 and abs(ratio / exact - 1) < ROUNDED_ASPECT)
    return next(rounded, ratio).limit_denominator(100_000)


def aspect_words(ratio: Fraction) -> str:
    """Return "16:9", or "2.35:1" where that is exact and the whole numbers are large."""
    decimal = f"{float(ratio):g}:1"
    is_exact = (1000 * ratio).denominator == 1 and aspect_ratio(decimal) == ratio
    return decimal if is_exact and ratio.numerator > 21 else f"{ratio.numerator}:{ratio.denominator}"


def nearest_even(side: Fraction) -> int:
    return max(2, round(side / 2) * 2)


def parse_time(words: str) -> Fraction:
    """Return the seconds of "90", "1:30", "0:01:30.5", "00:01:30,500" or "1m30s". Raises ValueError."""
    plain = re.sub(r"\s+", " ", words.strip().lower().replace(",", "."))
    plain = re.sub(r"(\.[0-9]{9})[0-9]+", r"\1", plain)  # scripts print floats with up to 17 decimals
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


def parse_interpolation(words: str) -> str:
    """Return a factor or a frame rate in one spelling: x2 is "2x", 59.94fps is "60000/1001". Raises ValueError."""
    plain = words.strip().lower().replace("×", "x")
    number = plain[1:] if plain.startswith("x") else plain.removesuffix("x")
    with suppress(ValueError):
        if number == plain and 0 < (rate := parse_rate(plain).limit_denominator(100_000)) <= MOST_RATE:
            return str(rate)
        if number != plain and 1 <= (factor := parse_number(number)) <= MOST_FACTOR:
            return f"{factor}x" if 1000 % factor.denominator else f"{float(factor):g}x"
    raise ValueError(
        f"interpolate must be a factor from 1x to {MOST_FACTOR}x, or a frame rate above 0 and up to {MOST_RATE} such "
        f"as 60 or 60000/1001, got {words[:40]!r}"
    )


def parse_slowdown(words: str) -> str:
    """Return a factor of slow motion in one spelling: 2x is "2". Raises ValueError."""
    with suppress(ValueError):
        if 1 <= (factor := parse_number(words.strip().strip("xX×"))) <= MOST_FACTOR:
            return f"{float(factor):g}"
    raise ValueError(
        f"slow_motion must be a factor from 1 to {MOST_FACTOR}, as 2 for half the speed, got {words[:40]!r}"
    )


def parse_chroma_shift(words: str) -> str:
    """Return "auto", or pixels right and down in one spelling, such as "-2.5,0". Raises ValueError."""
    plain = words.strip().lower()
    if plain == AUTO_SHIFT:
        return plain
    number = r"([-+]?(?:\d{1,9}(?:\.\d{0,30})?|\.\d{1,30}))"
    match = re.fullmatch(rf"{number} ?, ?{number}", plain, re.ASCII)
    if match is None or max(abs(float(part)) for part in match.groups()) > MAX_SHIFT_PX:
        raise ValueError(
            f"chroma_shift must be auto or X,Y of up to {MAX_SHIFT_PX} pixels, such as -2.5,0, got {words[:40]!r}"
        )
    return ",".join(f"{float(part):z.2f}".rstrip("0").removesuffix(".") for part in match.groups())


def to_fraction(number: float | Fraction) -> Fraction:
    """Return the simple fraction that a float stands for: 1/25 for 0.04, which lies just above that."""
    return Fraction(number).limit_denominator(1_000_000)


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
