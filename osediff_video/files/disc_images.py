"""Tell DVDs and disc images from videos, and say how to make one file of them.

Only the disc's IFO files say which cells form a title, with its chapters, languages and subtitle colours, and PyAV
comes without the library that reads them.
"""

import os
import re
import shlex
from contextlib import suppress
from pathlib import Path

from image_core.errors import MediaError
from image_core.storage.reading import open_input

VOB = re.compile(r"(VTS_\d\d)_([1-9])\.VOB", re.IGNORECASE)
SECTOR, FIRST_SECTORS = 2048, 512
VOLUME_MARKS = (b"CD001", b"BEA01")
"""Of ISO 9660 and UDF, in sector 16."""
REMUX = (
    "with MakeMKV, or with an FFmpeg 7 or newer that was built with libdvdnav (Homebrew's ffmpeg is not): "
    "ffmpeg -f dvdvideo -title {} -i {} -map 0 -c copy film.mkv"
)
OTHER = " (if that is not the film, try the next title)"
PADDING_SECTORS = 16
"""A disc may leave so many free between the files of a title set."""


def disc_advice(path: Path) -> str | None:
    """Return what to do with a DVD folder, its IFO file or a disc image; None for anything else."""
    with suppress(OSError):
        if path.is_file() and is_disc_image(path):
            return (
                f"is a disc image, not a video; make one file of its film first, {REMUX.format(1, quoted(path))}{OTHER}"
            )
        folder = path.parent if path.suffix.lower() in (".ifo", ".bup") and path.is_file() else path
        if folder.is_dir() and (sets := title_sets(folder)) and any(folder.glob("*.[iI][fF][oO]")):
            parts = max(sets.values(), key=lambda parts: sum(part.stat().st_size for part in parts))
            if flaw := flaw_of(parts):
                return f"is a DVD, but {flaw}"
            joining = f"or, without chapters and languages: {join_command(parts)}"
            remux = REMUX.format(title_of(parts), quoted(folder))
            return f"is a DVD, not a video; make one file of it first, {remux}; {joining}"
    return None


def refuse_disc(path: Path) -> None:
    """Raise MediaError for a disc, also for the folder that holds its VIDEO_TS."""
    inner = [one for one in path.iterdir() if one.name.upper() == "VIDEO_TS"] if path.is_dir() else []
    for place in (path, *inner):
        if advice := disc_advice(place):
            raise MediaError(f"{place}: {advice}")


def part_advice(path: Path) -> str | None:
    """Return what to do with one of the files that a DVD cuts a title into, wherever a frame happens to lie."""
    if (match := VOB.fullmatch(path.name)) is None:
        return None
    parts = title_sets(path.parent)[match[1].upper()]
    if flaw := flaw_of(parts):
        return f"{path.name} is a part of a DVD title, but {flaw}"
    if len(parts) < 2:
        return None
    return (
        f"{path.name} is one of {len(parts)} parts of a DVD title, and frames at their ends are lost: join them first "
        f"({join_command([Path(part.name) for part in parts])}) and upscale film.vob"
    )


def title_sets(folder: Path) -> dict[str, list[Path]]:
    """Return the VOB files of each title set in order, without menus."""
    sets: dict[str, list[Path]] = {}
    for path in sorted(folder.iterdir(), key=lambda path: path.name.upper()):
        if match := VOB.fullmatch(path.name):
            sets.setdefault(match[1].upper(), []).append(path)
    return sets


def flaw_of(parts: list[Path]) -> str | None:
    """Return why the files of a title set cannot simply be joined."""
    numbers = {int(part.stem[-1]) for part in parts}
    if missing := [f"{parts[0].stem[:-1]}{number}.VOB" for number in range(1, max(numbers)) if number not in numbers]:
        return f"{', '.join(missing)} {'is' if len(missing) == 1 else 'are'} missing: copy the disc again"
    ifo = ifo_of(parts[0], f"{parts[0].stem[:-1]}0.IFO")
    last, last_of_ifo, first = (int.from_bytes(ifo[at : at + 4]) for at in (0x0C, 0x1C, 0xC4))
    # the set ends with a backup of its IFO file
    if sum(part.stat().st_size for part in parts) / SECTOR < last - last_of_ifo - first - PADDING_SECTORS:
        return f"{parts[0].stem[:-1]}{max(numbers) + 1}.VOB is missing, or a part is cut short: copy the disc again"
    return "its VOB files are encrypted (CSS), which this program does not read" if is_encrypted(parts[0]) else None


def title_of(parts: list[Path]) -> int:
    """Return the number of the title with the most chapters in a title set; 1 where the disc does not say."""
    ifo, number = ifo_of(parts[0], "VIDEO_TS.IFO"), int(parts[0].name[4:6])
    table = ifo[SECTOR * int.from_bytes(ifo[0xC4:0xC8]) :]
    titles = [table[at : at + 12] for at in range(8, 8 + 12 * min(99, int.from_bytes(table[:2])), 12)]
    chapters = {place: title[2:4] for place, title in enumerate(titles, 1) if title[6:7] == bytes([number])}
    return max(chapters, key=chapters.__getitem__, default=1)


def ifo_of(vob: Path, name: str) -> bytes:
    """Return the first sectors of an IFO file beside a VOB; nothing where it is missing or something else."""
    for path in vob.parent.iterdir():
        if path.name.upper() == name.upper():
            with suppress(OSError), open_input(path) as file:
                head = file.read(FIRST_SECTORS * SECTOR)
                return head if head.startswith(b"DVDVIDEO-") else b""
    return b""


def is_encrypted(vob: Path) -> bool:
    """Return whether a video packet in the first sectors is marked as scrambled (ISO 13818-1, 2.4.3.7)."""
    with open_input(vob) as file:
        sectors = (file.read(SECTOR) for _ in range(FIRST_SECTORS))
        return any(
            one[:4] == b"\0\0\1\xba" and one[14:18] == b"\0\0\1\xe0" and one[20] & 0x30
            for one in sectors
            if len(one) > 20
        )


def is_disc_image(path: Path) -> bool:
    with open_input(path) as file:
        file.seek(16 * SECTOR + 1)
        return file.read(5) in VOLUME_MARKS


def join_command(parts: list[Path]) -> str:
    names = [quoted(part) for part in parts]
    return f"copy /b {'+'.join(names)} film.vob" if os.name == "nt" else f"cat {' '.join(names)} > film.vob"


def quoted(path: Path) -> str:
    return f'"{path}"' if os.name == "nt" else shlex.quote(str(path))
