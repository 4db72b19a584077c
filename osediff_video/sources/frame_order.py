"""Put the frames of a folder in order by their names, and find what does not belong to one sequence."""

import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from functools import lru_cache
from itertools import groupby, islice, pairwise
from pathlib import Path
from typing import NamedTuple

from image_core.errors import MediaError
from osediff_video.sources.frame_numbers import FrameName, Number, parse_names

COPY_MARK = re.compile(r" \(\d+\)| (- )?copy( \(?\d+\)?)?", re.IGNORECASE)
INSERTED = re.compile(r"[a-f]?")
"""What follows the number of an animator's extra drawing: 12, 12a, 12b."""

CAMERA_NAME = re.compile(r"[A-Z_][A-Z\d_]{3}\d{4}")
ROLLOVER_RATIO = 10
"""The gap that a rollover leaves is so many times the step across it, and at least that part of the counter's range."""


class Entry(NamedTuple):
    """Hold a frame's file. counter: the number that counts the frames. sequence: the name without that number."""

    path: Path
    name: FrameName
    counter: Number | None
    sequence: tuple[object, ...]

    @property
    def integer(self) -> int | None:
        """Return the counter, unless it is a decimal or a timestamp."""
        value = self.counter.value if self.counter else ()
        return value[0] if len(value) == 1 and isinstance(value[0], int) else None

    @property
    def pattern(self) -> str:
        """Return the pattern that selects the frame's sequence; its own name if there is none."""
        if self.counter is None or self.integer is None:
            return self.path.name
        name, start, end = self.path.name, self.counter.start, self.counter.end
        return f"{name[:start].replace('%', '%%')}%0{end - start}d{name[end:].replace('%', '%%')}"


@lru_cache(4)  # a job lists its frames many times
def order_frames(paths: tuple[Path, ...]) -> tuple[tuple[Path, ...], tuple[str, ...]]:
    """Return the files of a folder in the order of play, and notes on it. Raises MediaError for two of each frame."""
    names, notes = parse_names([path.stem for path in paths])
    entries = sorted(list_entries(paths, names), key=lambda entry: (entry.name.key, entry.path.name))
    refuse_twins(entries)
    runs = [list(run) for _, run in groupby(entries, lambda entry: entry.sequence)]
    counts = Counter(entry.sequence for entry in entries)
    if len(counts) > 1:
        notes.append(describe_sequences(entries, counts, are_mixed=len(runs) > len(counts)))
    ordered: list[Entry] = []
    missing: list[range] = []
    for run in runs:
        start = find_rollover(run)
        if start:
            notes.append(f"the numbers roll over: {run[0].path.name} is played after {run[-1].path.name}")
        ordered += run[start:] + run[:start]
        missing += list_gaps(run[start:]) + list_gaps(run[:start])
    return tuple(entry.path for entry in ordered), (*notes, *describe_gaps(missing))


def number_frames(paths: Sequence[Path]) -> list[int]:
    """Return the number in the name of each frame. They count from 1 unless each has one of its own."""
    names, _ = parse_names([path.stem for path in paths])
    numbers = list_integers(list_entries(paths, names))
    return numbers if len(set(numbers)) == len(paths) else list(range(1, len(paths) + 1))


def list_entries(paths: Sequence[Path], names: Sequence[FrameName]) -> list[Entry]:
    """Find the counter of each name: the number that varies most among names with the same text."""
    if (place := find_leading_counter(names)) is not None:
        return [Entry(path, name, name.numbers[place], ()) for path, name in zip(paths, names, strict=True)]
    alike = defaultdict(list)
    for name in names:
        alike[name.texts].append(name.values)
    variety = {texts: [len(set(column)) for column in zip(*rows, strict=True)] for texts, rows in alike.items()}
    entries = []
    for path, name in zip(paths, names, strict=True):
        texts, values = name.texts, name.values
        if not values:
            entries.append(Entry(path, name, None, texts))
            continue
        _, place = max((count, place) for place, count in enumerate(variety[texts]))
        entries.append(Entry(path, name, name.numbers[place], (texts, values[:place], values[place + 1 :])))
    return entries


def find_leading_counter(names: Sequence[FrameName]) -> int | None:
    """Return which number comes before all other differences and is unique, as in 01_dawn and 02_noon."""
    for place, column in enumerate(zip(*(name.key for name in names), strict=False)):
        if len(set(column)) > 1:
            is_unique = len({value for _, value in column if value}) == len(names)
            return place if is_unique and len({text for text, _ in column}) == 1 else None
    return None


def refuse_twins(entries: Sequence[Entry]) -> None:
    """Refuse the same frame in two formats, a file beside its copy, and sequences that would alternate."""
    by_stem = {entry.path.stem: entry for entry in reversed(entries)}
    by_number = {entry.name.values: entry for entry in reversed(entries)}
    has_one_number = all(len(entry.name.numbers) == 1 for entry in entries)
    for entry in entries:
        stem = entry.path.stem
        if by_stem[stem] != entry:
            raise create_twin_error(by_stem[stem], entry)
        original = by_stem.get(stem[: mark.start()]) if (mark := COPY_MARK.search(stem)) else None
        if original and original.counter and mark and mark.start() - original.counter.end in range(4):
            raise create_twin_error(original, entry)
        other = by_number[entry.name.values]
        if has_one_number and other.path.suffix.lower() != entry.path.suffix.lower():
            raise create_twin_error(other, entry)
    twins = [pair for pair in pairwise(entries) if are_views(*pair)]
    if len(twins) > 1 or any(first.name.key == second.name.key for first, second in twins):
        raise create_twin_error(*twins[0])


def are_views(first: Entry, second: Entry) -> bool:
    """Return whether two names differ only in words after the frame's number, such as 0001_L and 0001_R."""
    one, other = first.name, second.name
    if not one.numbers or one.values != other.values or one.texts[0] != other.texts[0]:
        return False
    is_inserted = one.texts != other.texts and all(INSERTED.fullmatch(name.texts[-1]) for name in (one, other))
    return not (is_inserted and one.texts[:-1] == other.texts[:-1])


def create_twin_error(first: Entry, second: Entry) -> MediaError:
    folder = first.path.parent
    is_copy = COPY_MARK.search(second.path.stem) and not COPY_MARK.search(first.path.stem)
    choices = [str(folder / entry.pattern) for entry in ([first] if is_copy else [first, second])]
    advice = "move one of them to another folder"
    if first.integer is not None:
        advice += f", or name one sequence, {' or '.join(choices)}"
    return MediaError(f"{folder}: {first.path.name} and {second.path.name} would be the same frame; {advice}")


def describe_sequences(entries: Sequence[Entry], counts: Counter[tuple[object, ...]], are_mixed: bool) -> str:
    firsts = {entry.sequence: entry for entry in reversed(entries)}
    shown = [
        f"{firsts[sequence].pattern} ({count} files)" if count > 1 else firsts[sequence].path.name
        for sequence, count in counts.most_common(3)
    ]
    how = "mixed, in the order of their names" if are_mixed else "one after the other"
    advice = "; name a pattern to read one alone" if "%" in shown[0] else ""
    return f"{len(counts)} differently named sequences are played {how}: {list_some(shown, len(counts))}{advice}"


def list_integers(run: Sequence[Entry]) -> list[int]:
    """Return the counters of a sequence; none unless all are integers."""
    numbers = [number for entry in run if (number := entry.integer) is not None]
    return numbers if len(numbers) == len(run) else []


def find_rollover(run: Sequence[Entry]) -> int:
    """Return the place of the first frame if the counter has passed its end, as from 9999 to 0001; else 0."""
    numbers = list_integers(run)
    if len(numbers) < 2 or numbers[0] < 0 or numbers[-1] < 100:
        return 0
    last = run[-1].counter
    assert last is not None
    limit = 10 ** (last.end - last.start)
    gap, start = max((after - before, place) for place, (before, after) in enumerate(pairwise(numbers), 1))
    step = limit - numbers[-1] + numbers[0]
    is_end_card = start == len(run) - 1 and not CAMERA_NAME.fullmatch(run[-1].path.stem)
    return start if gap > max(ROLLOVER_RATIO * step, limit / ROLLOVER_RATIO) and not is_end_card else 0


def list_gaps(run: Sequence[Entry]) -> list[range]:
    return [range(before + 1, after) for before, after in pairwise(list_integers(run)) if after > before + 1]


def describe_gaps(gaps: Sequence[range]) -> list[str]:
    if not gaps:
        return []
    count = sum(gap.stop - gap.start for gap in gaps)
    shown = list_some([str(number) for number in islice((number for gap in gaps for number in gap), 5)], count)
    return [f"{count} numbers are missing between the frames ({shown}); the rest is taken as one sequence"]


def list_some(shown: Sequence[str], count: int) -> str:
    return ", ".join([*shown, "..."] if count > len(shown) else shown)
