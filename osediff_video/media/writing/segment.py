"""Encode a stretch of the video to a file of its own, which survives when the job is interrupted."""

from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import av

from image_core.errors import OutputError
from image_core.options.controls import Controls
from image_core.storage.files import flush_to_disk, sha256
from image_core.storage.reading import retry_read
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.color.curves import Curves, parse_curves
from osediff_video.media.container import ffmpeg_name, reason
from osediff_video.media.writing.encoder import Encoder, EncoderPlan, add_video
from osediff_video.media.writing.levels import SAMPLED, model_change, saturation
from osediff_video.types import Bookmark, Frame

if TYPE_CHECKING:
    from osediff_video.media.writing.frame_files import FileWriter


@dataclass(frozen=True)
class Segment:
    """Describe a finished stretch of the result and what its file must be.

    index: from 0 on. order: presentation times of its packets in the order of the file, in the video's time base; the
    file's own times are Matroska's, rounded to milliseconds. last_duration: of the last frame, in the same units.
    bytes, sha256: of the file. bookmark: where the source is read from for the next segment, None is its beginning.
    change: by how much the model moved the levels of the frames that are verified; None in work of earlier releases.
    damage: what the automatic controls found in the scene of its last frame, which may go on in the next segment.
    curves: those of `--restore-color` in that scene.
    source_frames: how many frames of the source it was made of; None in work of releases up to 0.9.0.
    is_grey: the frames that are verified had no colour after all corrections; False in work of releases up to 0.13.0.
    file_bytes: of an image sequence, the size of each finished file, which lie one behind the other.
    """

    index: int
    order: tuple[int, ...]
    last_duration: int
    bytes: int
    sha256: str
    bookmark: Bookmark | None = None
    change: float | None = None
    damage: Controls | None = None
    curves: Curves | None = None
    source_frames: int | None = None
    is_grey: bool = False
    file_bytes: tuple[int, ...] = ()

    @property
    def delay(self) -> int:
        """Return how many packets the encoder runs ahead of presentation."""
        rank = {pts: number for number, pts in enumerate(sorted(self.order))}
        return max(number - rank[pts] for number, pts in enumerate(self.order))

    def file(self, folder: Path) -> Path:
        """Return the name of the encoded frames in the job's folder."""
        return segment_file(folder, self.index, bool(self.file_bytes))

    def save(self, folder: Path) -> None:
        """Write the record, after which the segment counts as finished. Raises OSError."""
        write_sealed(self.file(folder).with_suffix(".json"), asdict(self))

    def is_intact(self, folder: Path) -> bool:
        """Return whether the file still is what was written. Raises ReadError: a failing disk costs no segment."""
        file = self.file(folder)
        try:
            return file.stat().st_size == self.bytes and retry_read(file, lambda: sha256(file)) == self.sha256
        except OSError:
            return False


def segment_file(folder: Path, index: int, holds_files: bool = False) -> Path:
    """Return the name of a segment's encoded frames in a job's folder; its record has the suffix .json."""
    return folder / f"{index:05d}.{'frames' if holds_files else 'mkv'}"


def adopt_segment(folder: Path, part: Path, values: dict[str, Any]) -> Segment | None:
    """Let a file that came from elsewhere join the finished segments; None where it is not what its record says.

    part: lies in `folder`. Raises OSError.
    """
    segment = parse_segment(values)
    if segment is None or part.stat().st_size != segment.bytes or sha256(part) != segment.sha256:
        return None
    flush_to_disk(part)
    part.replace(segment.file(folder))
    segment.save(folder)
    return segment


def load_segments(folder: Path) -> list[Segment]:
    """Return the finished segments that are as they were written, in order. There may be gaps."""
    indices = sorted({int(path.stem) for path in folder.glob("*.json") if path.stem.isdecimal()})
    return [segment for index in indices if (segment := load_segment(folder, index))]


def load_segment(folder: Path, index: int) -> Segment | None:
    """Return a finished segment; None where it is missing or not as it was written."""
    values = read_sealed(segment_file(folder, index).with_suffix(".json"))
    segment = None if values is None else parse_segment(values)
    return segment if segment is not None and segment.index == index and segment.is_intact(folder) else None


def parse_segment(values: dict[str, Any]) -> Segment | None:
    """Return the segment that a record describes; None for the record of another version."""
    try:
        bookmark = None if values["bookmark"] is None else Bookmark(**values["bookmark"])
        damage = Controls(*values["damage"]) if values.get("damage") else None
        parsed: dict[str, Any] = {"bookmark": bookmark, "damage": damage, "curves": parse_curves(values.get("curves"))}
        parsed["file_bytes"] = tuple(values.get("file_bytes", ()))
        return Segment(**{**values, "order": tuple(values["order"]), **parsed})
    except KeyError, TypeError:
        return None


class VideoWriter:
    """Encode frames to a Matroska file. order: as in `Segment`. The methods raise FFmpegError or OSError."""

    def __init__(self, path: Path, plan: EncoderPlan) -> None:
        self.container = av.open(ffmpeg_name(path), "w", format="matroska")
        self.encoder = Encoder(add_video(self.container, plan), plan)
        self.order: list[int] = []

    def write(self, frame: Frame) -> None:
        self.mux(self.encoder.encode(frame))

    def flush(self) -> None:
        self.mux(self.encoder.flush())

    def mux(self, packets: list[av.Packet]) -> None:
        for packet in packets:
            assert packet.pts is not None
            self.order.append(packet.pts)
            self.container.mux_one(packet)

    def close(self) -> None:
        self.container.close()


class SegmentWriter:
    """Encode frames to their file in `folder`; the segment counts once `finish` has written INDEX.json beside it."""

    def __init__(self, folder: Path, index: int, plan: EncoderPlan) -> None:
        plan = plan.intermediate
        self.folder, self.index, self.plan = folder, index, plan
        self.path = segment_file(folder, index, plan.template is not None)
        self.part = self.path.with_name(self.path.name + ".part")
        self.count = 0
        self.source_indices = range(0)
        self.last_duration, self.change = 0, 0.0
        self.is_grey = True
        self.damage: Controls | None = None
        self.curves: Curves | None = None
        try:
            self.output = open_output(self.part, plan)
        except (av.FFmpegError, ValueError, OSError) as error:
            raise OutputError(f"{self.part}: cannot be written ({reason(error)})") from error

    def write(self, frame: Frame) -> None:
        """Encode one frame. Raises OutputError when the encoder or the disk fails."""
        if self.count in SAMPLED and not self.plan.template:  # only a video is verified
            self.change = max(self.change, model_change(frame))
            self.is_grey = self.is_grey and saturation(frame.source) == 0
        self.source_indices = range(self.source_indices.start if self.count else frame.index, frame.index + 1)
        self.count += 1
        self.last_duration, self.damage = frame.duration, frame.damage
        self.curves = frame.side.get(Curves)
        try:
            self.output.write(frame)
        except (av.FFmpegError, OSError) as error:
            raise self.failed(error) from error

    def finish(self, bookmark: Bookmark | None = None) -> Segment:
        """Flush, make durable and record, with the place to resume reading from. Raises OutputError."""
        try:
            self.output.flush()
            self.output.close()
            flush_to_disk(self.part)
            self.part.replace(self.path)
            if len(set(self.output.order)) != self.count:
                packets = len(set(self.output.order))
                raise OutputError(f"{self.path}: {self.plan.codec} made {packets} packets of {self.count} frames")
            content = self.path.stat().st_size, retry_read(self.path, lambda: sha256(self.path))
            segment = Segment(
                self.index,
                tuple(self.output.order),
                self.last_duration,
                *content,
                bookmark,
                self.change,
                self.damage,
                self.curves,
                len(self.source_indices),
                self.is_grey,
                () if isinstance(self.output, VideoWriter) else tuple(self.output.sizes),
            )
            segment.save(self.folder)
        except (av.FFmpegError, OSError) as error:
            raise self.failed(error) from error
        return segment

    def failed(self, error: Exception) -> OutputError:
        return OutputError(
            f"{self.part}: writing failed ({reason(error)}); finished segments are kept: make room and run the same "
            "command again"
        )

    def discard(self) -> None:
        """Close without a result."""
        try:
            with suppress(av.FFmpegError, OSError, ValueError):  # a half-written file need not close well
                self.output.close()
        finally:
            self.part.unlink(missing_ok=True)


def open_output(path: Path, plan: EncoderPlan) -> "VideoWriter | FileWriter":
    if plan.template:
        from osediff_video.media.writing.frame_files import FileWriter

        return FileWriter(path, plan)
    return VideoWriter(path, plan)
