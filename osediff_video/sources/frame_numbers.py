"""Read the numbers in the names of frames. The whole folder decides what is a minus sign, a decimal or a date."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from itertools import pairwise

MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
MONTH = rf"\d\d?|(?:{'|'.join(MONTHS)})[a-z]*"
CLOCK = r"(?:[01]\d|2[0-3])[-_.:h]?[0-5]\d(?:[-_.:m]?[0-5]\d(?:[-_.]\d{2,6})?)?"
DATES = (
    rf"(\d{{4}})[-_. ]({MONTH})[-_. ](\d\d?)(?!\d)",
    *(rf"({MONTH}){mark}({MONTH}){mark}((?:19|20)?\d\d)(?!\d)" for mark in ("-", "_", r"\.", " ")),
    r"((?:19|20)\d\d)(\d\d)(\d\d)",
    r"(\d\d)(\d\d)((?:19|20)\d\d)",
)
TIMESTAMPS = [re.compile(rf"(?<!\d){day}(?:(?:[-_T ]*| at )({CLOCK}))?(?!\d)", re.IGNORECASE) for day in DATES]
TIME_CODE = re.compile(r"(?<!\d)\d\d(?:[-_.:][0-5]\d){2}(?:[-_.:]\d{2,6})?(?!\d)")
DATE_ORDERS = {"year first": (0, 1, 2), "day first": (2, 1, 0), "month first": (2, 0, 1)}
"""The places of year, month and day."""

DIGITS = re.compile(r"\d+")
DECIMAL = re.compile(r"(?<![\d.,])\d+[.,](\d+)(?![.,]?\d)")


@dataclass(frozen=True)
class Number:
    """Hold a number in a name. start, end: its place. value: of a timestamp, its fields from the year down."""

    start: int
    end: int
    value: tuple[int | Decimal, ...]


@dataclass(frozen=True)
class FrameName:
    """Hold a file name without its ending, and the numbers in it."""

    stem: str
    numbers: tuple[Number, ...]

    @property
    def texts(self) -> tuple[str, ...]:
        """Return what stands before, between and after the numbers."""
        starts = [0, *(number.end for number in self.numbers)]
        ends = [*(number.start for number in self.numbers), len(self.stem)]
        return tuple(self.stem[start:end] for start, end in zip(starts, ends, strict=True))

    @property
    def values(self) -> tuple[tuple[int | Decimal, ...], ...]:
        return tuple(number.value for number in self.numbers)

    @property
    def key(self) -> tuple[tuple[str, tuple[int | Decimal, ...]], ...]:
        """Return a sort key by which frame2 comes before frame10."""
        return tuple(zip(self.texts, (*self.values, ()), strict=True))


def parse_names(stems: Sequence[str]) -> tuple[list[FrameName], list[str]]:
    """Return the names with their numbers, and notes on readings that may be wrong."""
    special, notes = find_timestamps(stems)
    if not special:
        special, notes = find_decimals(stems)
    names = [FrameName(stem, list_numbers(stem, special.get(stem))) for stem in stems]
    names, more = read_signs(names)
    return names, notes + more


def list_numbers(stem: str, special: Number | None) -> tuple[Number, ...]:
    """Return the integers of a name, with a timestamp or a decimal in the place of its digits."""
    numbers = [Number(*found.span(), (int(found[0]),)) for found in DIGITS.finditer(stem)]
    if special is None:
        return tuple(numbers)
    before = [number for number in numbers if number.end <= special.start]
    return (*before, special, *(number for number in numbers if number.start >= special.end))


def search_most(pattern: re.Pattern[str], stems: Sequence[str]) -> dict[str, re.Match[str]]:
    """Return the match in each name that has one; nothing unless most names match, and not all alike."""
    found = {stem: match for stem in stems if (match := pattern.search(stem))}
    varies = len({match[0] for match in found.values()}) > 1
    return found if varies and 2 * len(found) > len(set(stems)) else {}


def find_timestamps(stems: Sequence[str]) -> tuple[dict[str, Number], list[str]]:
    """Return the timestamp of each name. Of day first and month first, the one with the shorter span holds."""
    for pattern in TIMESTAMPS:
        found = search_most(pattern, stems)
        fields = [match.groups()[:3] for match in found.values()]
        readings = {name: days for name, places in DATE_ORDERS.items() if (days := read_dates(fields, places))}
        if not readings:
            continue
        order = min(readings, key=lambda name: max(readings[name]) - min(readings[name]))
        numbers = {}
        for (stem, match), day in zip(found.items(), readings[order], strict=True):
            clock = map(int, DIGITS.findall(match[4] or ""))
            numbers[stem] = Number(*match.span(), (day.year, day.month, day.day, *clock))
        is_plain = order == "year first" or len(set(fields)) == 1
        return numbers, [] if is_plain else [f"the dates in the names are read {order}"]
    codes = search_most(TIME_CODE, stems)
    return {stem: Number(*code.span(), tuple(map(int, DIGITS.findall(code[0])))) for stem, code in codes.items()}, []


def read_dates(fields: Sequence[Sequence[str]], places: tuple[int, int, int]) -> list[date]:
    """Return the dates with year, month and day at these places; none unless all are valid."""
    ordered = [[row[place] for place in places] for row in fields]
    if len({year for year, _, _ in ordered}) > len({(month, day) for _, month, day in ordered}):
        return []  # the year would be a frame counter
    try:
        return [date(int(year) + 2000 * (len(year) < 4), read_month(month), int(day)) for year, month, day in ordered]
    except ValueError:
        return []


def read_month(text: str) -> int:
    return int(text) if text.isdecimal() else MONTHS.index(text[:3].lower()) + 1


def find_decimals(stems: Sequence[str]) -> tuple[dict[str, Number], list[str]]:
    """Return the decimal of each name; none where the digits after the point count frames, as in 1.9 and 1.10."""
    found = {stem: matches[-1] for stem in stems if (matches := list(DECIMAL.finditer(stem)))}
    fractions = {match[1] for match in found.values()}
    numbers = {stem: Number(*match.span(), (Decimal(match[0].replace(",", ".")),)) for stem, match in found.items()}
    if len({len(digits) for digits in fractions}) == 1:  # the order is the same either way
        counts = sorted(map(int, fractions))
        is_padded_counter = len(min(fractions)) > 2 and any(after - before == 1 for before, after in pairwise(counts))
        return {} if is_padded_counter else numbers, []
    if not fractions or any(len(digits) > 1 and digits.endswith("0") for digits in fractions):
        return {}, []
    return numbers, [f"numbers such as {max((match[0] for match in found.values()), key=len)} are read as decimals"]


def read_signs(names: list[FrameName]) -> tuple[list[FrameName], list[str]]:
    """Take a dash for a minus sign where other names have the same text without it: a.-001 beside a.0000."""
    values: dict[tuple[str, ...], set[tuple[int | Decimal, ...]]] = {}
    for name in names:
        texts = name.texts
        for place, number in enumerate(name.numbers):
            values.setdefault(texts[: place + 1], set()).add(number.value)
    negative = set()
    notes = []
    for (*before, text), own in values.items():
        if not text.endswith("-") or (0,) in own or max(map(len, own)) > 1:
            continue
        unsigned = values.get((*before, text[:-1]), set())
        follows_separator = not text[-2:-1].isalnum() and (len(text) > 1 or not before)
        if (0,) in unsigned or (unsigned and follows_separator):
            negative.add((*before, text))
        elif follows_separator and len(own) > 1:
            notes = [f"the dash of {text}{min(own)[0]} is read as a separator, not as a minus sign"]
    return [negate_numbers(name, negative) for name in names] if negative else names, notes


def negate_numbers(name: FrameName, negative: set[tuple[str, ...]]) -> FrameName:
    """Return the name with a minus sign on each number that follows one of these texts."""
    numbers = list(name.numbers)
    for place, number in enumerate(numbers):
        if name.texts[: place + 1] in negative:
            numbers[place] = Number(number.start - 1, number.end, (-number.value[0],))
    return FrameName(name.stem, tuple(numbers))
