"""Store what the first pass over a video finds, so that each segment can be encoded alone, bit-identically."""

from dataclasses import asdict, dataclass
from fractions import Fraction
from pathlib import Path

from image_core.errors import OutputError
from image_core.options.controls import Controls
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.color.curves import Curves, parse_curves
from osediff_video.job.order import order_from, order_values
from osediff_video.planning.order import Order
from osediff_video.types import Bookmark, Faults, Jump

FILE = "survey.json"


@dataclass(frozen=True)
class FirstPass:
    """Hold what is known only after decoding the whole video.

    order: what was asked for, with the source where it lay when the job was planned.
    frames: how many there are. segment_frames: of each segment but the last.
    bookmarks: where the source is read from for each segment; None is its beginning.
    cuts: positions of the frames that begin a scene, before `--shots` adds its own.
    faults, jumps: of the source as a whole.
    damage: for each segment, what the automatic controls found in its last frame; empty without them.
    curves: likewise, those of `--restore-color`.
    """

    order: Order
    frames: int
    segment_frames: int
    bookmarks: tuple[Bookmark | None, ...]
    cuts: tuple[int, ...]
    faults: Faults
    jumps: tuple[Jump, ...]
    damage: tuple[Controls | None, ...] = ()
    curves: tuple[Curves | None, ...] = ()

    @property
    def count(self) -> int:
        """Return the number of segments."""
        return len(self.bookmarks)

    def length(self, index: int) -> int:
        """Return the number of frames in a segment."""
        return min(self.segment_frames, self.frames - index * self.segment_frames)


def write_first_pass(folder: Path, first_pass: FirstPass) -> None:
    """Store a first pass in the folder of a job. Raises OutputError."""
    values = vars(first_pass) | {
        "order": order_values(first_pass.order),
        "bookmarks": [None if mark is None else asdict(mark) for mark in first_pass.bookmarks],
        "faults": asdict(first_pass.faults),
        "jumps": [[str(jump.at_s), str(jump.by_s), jump.position] for jump in first_pass.jumps],
    }
    try:
        write_sealed(folder / FILE, values)
    except OSError as error:
        raise OutputError(f"{folder}: cannot be written ({error})") from error


def remove_first_pass(folder: Path) -> None:
    """Remove what `write_first_pass` stored. Raises OSError."""
    (folder / FILE).unlink(missing_ok=True)


def read_first_pass(folder: Path) -> FirstPass | None:
    """Return what `write_first_pass` stored; None where it did not, it was changed, or another version wrote it."""
    values = read_sealed(folder / FILE)
    if values is None:
        return None
    try:
        return FirstPass(
            order_from(values["order"], folder.with_suffix("")),  # beside which the folder lies
            values["frames"],
            values["segment_frames"],
            tuple(None if mark is None else Bookmark(**mark) for mark in values["bookmarks"]),
            tuple(values["cuts"]),
            Faults(**values["faults"]),
            tuple(Jump(Fraction(at_s), Fraction(by_s), *position) for at_s, by_s, *position in values["jumps"]),
            tuple(amounts and Controls(*amounts) for amounts in values.get("damage", ())),
            tuple(map(parse_curves, values.get("curves", ()))),
        )
    except KeyError, TypeError, ValueError, OSError:
        return None
