"""Define what travels between the stages: facts about a video, and its frames."""

import math
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path
from typing import Literal, Protocol

import numpy as np

from image_core.images import ImageArray
from image_core.reporting.remarks import Remark
from osediff_video.types.color import ColorTags
from osediff_video.types.frame import Frame
from osediff_video.types.geometry import UNCROPPED, UPRIGHT, Crop, Orientation, Projection, Window
from osediff_video.types.planes import LEFT, Plane, Planes

__all__ = [
    "MILLISECOND", "UPRIGHT", "Bookmark", "ColorTags", "Crop", "Faults", "Frame", "ImageArray", "Jump", "Light",
    "Orientation", "Plane", "Planes", "Remark", "Source", "VideoInfo", "Window", "checksum_of", "number_of",
]  # fmt: skip

MILLISECOND = Fraction(1, 1000)
"""A time base, in seconds."""


@dataclass(frozen=True)
class Light:
    """Hold HDR10 static metadata.

    mastering: display volume in the syntax of x265.
    content: (MaxCLL, MaxFALL) in cd/m2.
    """

    mastering: str | None = None
    content: tuple[int, int] | None = None


@dataclass(frozen=True)
class VideoInfo:
    """Describe one video stream as it will be decoded.

    path: the file, or `-` for standard input.
    width, height: pixels of a decoded frame, upright.
    time_base: seconds per unit of pts.
    frame_rate: frames per second; a hint for encoders, never a source of timestamps.
    frame_count_estimate: from the header or the duration; the exact number is known at the end only.
    duration_s: seconds; None when the container does not say.
    bit_depth: bits per sample of the source.
    color: matrix, primaries, transfer and range.
    sample_aspect_ratio: width / height of one pixel, upright.
    orientation: how the reader turns coded frames upright.
    display_matrix: the file's own form of it.
    alpha: frames come with transparency.
    blank_alpha: the format has transparency, by which nothing would be seen: it is left out.
    crop: what is hidden of the coded frames, by the container and by `window`.
    light: HDR10 static metadata.
    interlaced: frames are woven of two fields.
    begins_s: time of the first frame on the file's clock; what users name as a time counts from here.
    zero_s: time on the file's clock that is zero in a result: a broadcast begins anywhere on its own.
    extras: names of the side data in the first frames.
    timecode: SMPTE timecode of the first frame, if it has one.
    siting: position (x, y) of the first chroma sample of a coded frame, in luma pixels.
    view_aspect: display aspect ratio that Matroska states for one view of stereo 3D; None for other video.
    window: the part of the picture that the user keeps, which `width` and `height` describe; None is all of it.
    has_aspect_tag: the file or the user states the aspect ratio; otherwise pixels are taken as square.
    is_from_phone: the file's tags say that a phone recorded it.
    has_given_matrix, has_given_range: the user has named that of `color`, so no frame's tag counts.
    usual_aspect: if the first frame has another size than most, the pixel aspect in the bitstream of those.
    first_field: "tff" or "bff" if each coded picture is one field; the other facts are of the woven frames.
    projection: of a 360° video, unless it is cropped.
    """

    path: Path
    width: int
    height: int
    time_base: Fraction
    frame_rate: Fraction
    frame_count_estimate: int | None
    duration_s: float | None
    bit_depth: int
    color: ColorTags
    sample_aspect_ratio: Fraction = Fraction(1)
    orientation: Orientation = UPRIGHT
    display_matrix: tuple[int, ...] | None = None
    pix_fmt: str = "rgb24"
    codec: str = ""
    container: str = ""
    alpha: bool = False
    blank_alpha: bool = False
    crop: Crop = UNCROPPED
    light: Light = Light()
    interlaced: bool = False
    begins_s: Fraction = Fraction(0)
    zero_s: Fraction = Fraction(0)

    def since_start(self, pts: int) -> Fraction:
        """Return the seconds from the first frame to `pts`, as users count them."""
        return pts * self.time_base - self.begins_s

    extras: tuple[str, ...] = ()
    timecode: str | None = None
    siting: tuple[float, float] = LEFT
    view_aspect: Fraction | None = None
    window: Window | None = None
    has_aspect_tag: bool = False
    is_from_phone: bool = False
    has_given_matrix: bool = False
    has_given_range: bool = False
    usual_aspect: Fraction | None = None
    first_field: Literal["tff", "bff"] | None = None
    projection: Projection | None = None

    @property
    def coded_size(self) -> tuple[int, int]:
        """Return width and height of a frame before cropping and rotation."""
        width, height = (self.height, self.width) if self.orientation.transpose else (self.width, self.height)
        return width + self.crop.left + self.crop.right, height + self.crop.top + self.crop.bottom

    @property
    def display_aspect(self) -> Fraction:
        """Return width / height of a frame on the screen, upright."""
        return self.sample_aspect_ratio * self.width / self.height


SERIOUS_LOSS_S = 1.0


@dataclass
class Faults:
    """Record what was wrong with a source; filled while its frames are read.

    repeated: times, in pts, of frames that did not decode; the last good one stands in.
    lost: times of frames that did not decode and that nothing stands in for, since no good one came before.
    concealed: frames that the decoder marked as damaged.
    moved: frames whose time was not after that of the one before, and was moved behind it.
    joined: times, in pts, where the clock started again and was continued.
    changes: sentences on properties that changed in mid-video.
    cut_short: why reading ended before the end, or None.
    corrupt_s: seconds from the first frame at which the file lacks data, so that frames may be missing.
    lost_s: seconds of video that are missing or replaced by the last good frame, up to where reading ended.
    unread_s: seconds of video after the point where it was cut short; None where the file does not say.
    """

    repeated: list[int] = field(default_factory=list)
    lost: list[int] = field(default_factory=list)
    concealed: int = 0
    moved: int = 0
    joined: list[int] = field(default_factory=list)
    changes: list[str] = field(default_factory=list)
    cut_short: str | None = None
    corrupt_s: list[float] = field(default_factory=list)
    lost_s: float = 0.0
    unread_s: float | None = None

    def __bool__(self) -> bool:
        return self != Faults()

    @property
    def total_lost_s(self) -> float | None:
        """Return the seconds of video that are lost; None where that is unknown."""
        if self.cut_short and self.unread_s is None:
            return None
        return self.lost_s + (self.unread_s or 0)

    @property
    def is_partial(self) -> bool:
        """Return whether any video of the source is missing from the result, or reading ended early."""
        return bool(self.cut_short or self.lost_s or self.lost or self.repeated)

    @property
    def is_serious(self) -> bool:
        """Return whether a second or more of video is lost, or an unknown amount."""
        return self.total_lost_s is None or self.total_lost_s >= SERIOUS_LOSS_S

    @property
    def is_complete(self) -> bool:
        """Return whether the source was read to its end without serious damage."""
        return self.cut_short is None and not self.is_serious

    def __str__(self) -> str:
        sentences = []
        if self.total_lost_s is None:
            sentences.append("an unknown amount of video is lost")
        elif self.total_lost_s:
            sentences.append(f"{round(self.total_lost_s, 2):g} s of video are lost")
        if self.lost:
            sentences.append(
                f"{number_of('frame', self.lost)} at the start could not be decoded: missing in the result"
            )
        if self.repeated:
            sentences.append(f"{number_of('damaged frame', self.repeated)} replaced by the last good one")
        if self.concealed:
            sentences.append(f"{number_of('damaged frame', self.concealed)} patched by the decoder")
        if self.corrupt_s:
            times = ", ".join(f"{at_s:.2f}" for at_s in self.corrupt_s[:5]) + ", ..." * (len(self.corrupt_s) > 5)
            sentences.append(f"data is missing or corrupt at {times} s: frames there are lost or damaged")
        if self.moved:
            sentences.append(f"{number_of('frame', self.moved)} with the time of the one before, moved behind it")
        if self.joined:
            sentences.append(f"the clock starts again ({number_of('time', self.joined)}) and was continued")
        sentences += self.changes
        if self.cut_short:
            sentences.append(f"the video ends early: {self.cut_short}")
        return "; ".join(sentences)

    def __add__(self, other: Faults) -> Faults:
        """Combine the faults of two sources that are shown in one."""
        unread = [faults.unread_s for faults in (self, other) if faults.cut_short]
        return Faults(
            self.repeated + other.repeated,
            self.lost + other.lost,
            self.concealed + other.concealed,
            self.moved + other.moved,
            self.joined + other.joined,
            self.changes + other.changes,
            self.cut_short or other.cut_short,
            self.corrupt_s + other.corrupt_s,
            max(self.lost_s, other.lost_s),
            max(unread, key=lambda seconds: math.inf if seconds is None else seconds, default=None),
        )


def number_of(thing: str, items: Sequence[object] | int) -> str:
    """Return "1 frame" or "3 frames"."""
    count = items if isinstance(items, int) else len(items)
    return f"{count} {thing}{'' if count == 1 else 's'}"


@dataclass(frozen=True)
class Jump:
    """Mark a place where times start again.

    at_s: on the continuous clock. by_s: added to all times from there on. position: in the file, if it is known.
    """

    at_s: Fraction
    by_s: Fraction
    position: int | None = field(default=None, compare=False)


@dataclass(frozen=True)
class Bookmark:
    """Mark a place in a source from which reading can resume: the frame number `position`, counted from 0.

    pts: its time, in the time base of the VideoInfo. checksum: of its image, see `checksum_of`.
    """

    position: int
    pts: int
    checksum: int


def checksum_of(image: ImageArray) -> int:
    """Return the CRC-32 of an image's samples."""
    return zlib.crc32(np.ascontiguousarray(image).data)


class Source(Protocol):
    """Provide frames from a video, an image sequence, an animation or a pipe."""

    info: VideoInfo

    @property
    def faults(self) -> Faults:
        """Return the faults so far of what the last call of `frames` read."""
        ...

    @property
    def jumps(self) -> Sequence[Jump]:
        """Return where the times of the file start again, as far as it was read."""
        ...

    @property
    def last_sign(self) -> float:
        """Return when the working decoder last gave a sign, by the monotonic clock; infinite while it waits."""
        ...

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:
        """Yield every frame after the first `skip`, in order. Raises MediaError.

        bookmark: of the frame number `skip`, so that what comes before it need not be read.
        """
        ...
