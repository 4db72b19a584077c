"""Read a folder of frames as a source."""

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import cast

import numpy as np

from image_core.errors import ImageError, MediaError, ReadError
from image_core.images import resize_bicubic, to_eight_bit
from image_core.storage.reading import suppress_damage
from osediff_video.files.suffixes import frame_name, is_pattern
from osediff_video.images.exr import Box, ExrHeader, change_window
from osediff_video.images.hdr_stills import stated_color, tagged_color, to_full_range
from osediff_video.images.image_file import ImageFile, read_image
from osediff_video.images.scene_linear import BLACK
from osediff_video.media.side_data import FRAME_METADATA
from osediff_video.sources.frame_format import choose_template
from osediff_video.sources.frame_headers import FrameHeader, cite_frames, main_size, read_header
from osediff_video.sources.frame_list import DamagedFrameError, find_frames
from osediff_video.sources.frame_order import order_frames
from osediff_video.types import Bookmark, Faults, Frame, ImageArray, Plane, VideoInfo


class FolderSource:
    """Read a folder of frames as a video: in order, one tick of the time base each.

    start_s, end_s: the part that is read, in seconds from the first frame at `fps`; None is the beginning and the end.
    mixed_sizes: frames of other sizes are fitted into the size that most have, on black; else they are an error.
    allow_damaged: the frame before stands in for one that cannot be read; else that is an error.
    frame_suffix: of the result's frames. What they cannot hold as it is stored is converted to sRGB.
    template, losses: what the result takes over, and sentences on what it lacks.
    notes: sentences on the order, and on what is done to frames that are not alike.
    """

    last_sign = math.inf
    jumps = ()

    def __init__(
        self,
        folder: Path,
        fps: Fraction,
        start_s: Fraction | None = None,
        end_s: Fraction | None = None,
        *,
        mixed_sizes: bool = False,
        allow_damaged: bool = False,
        frame_suffix: str | None = None,
    ) -> None:
        """Look at the header of every frame. Raises MediaError for frames that cannot be read or are not alike."""
        paths, notes = order_frames(find_frames(folder))
        self.notes = list(notes)
        if is_pattern(folder) and (negative := folder.with_name(frame_name(folder.name, -1))).exists():
            self.notes.append(f"a pattern leaves out negative numbers, such as {negative.name}; name the folder")
        self.faults = Faults()
        self.first = math.ceil((start_s or 0) * fps)
        self.paths = list(paths[self.first : None if end_s is None else math.ceil(end_s * fps)])
        if not self.paths:
            raise MediaError(
                f"{folder}: holds {len(paths)} frames, {float(len(paths) / fps):g} s at {float(fps):g} per second; "
                f"nothing from {float(start_s or 0):g} s on"
            )
        self.allow_damaged = allow_damaged
        headers = [read_header(path) for path in self.paths]
        readable = self.readable(folder, headers)
        self.template, self.losses = choose_template(headers, frame_suffix)
        headers = readable
        width, height = main_size(headers)
        odd = [header for header in headers if header.size != (width, height)]
        if odd and not mixed_sizes:
            raise MediaError(
                f"{folder}: {len(odd)} of {len(headers)} frames are not {width} x {height}: {cite_frames(odd)}; "
                "with --size WIDTHxHEIGHT they are fitted into the size that most have"
            )
        deep = [header.deep for header in headers]
        if odd:
            self.notes.append(f"{len(odd)} frames are fitted into {width} x {height}, on black: {cite_frames(odd)}")
        self.notes += ["frames of 8 bits among those of 16 become 16"] if any(deep) and not all(deep) else []
        formats = Counter(path.suffix.lower() for path in self.paths)
        if len(formats) > 1:
            counts = ", ".join(f"{count} {suffix}" for suffix, count in formats.most_common())
            self.notes.append(f"files of several formats are read as one sequence: {counts}")
        self.notes += self.losses
        width, height = Box(0, 0, width, height).grow(self.template.overscan).size
        kinds = sorted({kind for header in headers for kind in header.metadata})
        self.info = VideoInfo(
            path=folder,
            width=width,
            height=height,
            time_base=1 / fps,
            frame_rate=fps,
            frame_count_estimate=len(self.paths),
            duration_s=float(len(self.paths) / fps),
            bit_depth=max(header.bits or 16 for header in headers) if any(deep) else 8,
            color=stated_color(headers[0].path),
            container="folder",
            alpha=any(header.alpha for header in headers),
            extras=(f"{FRAME_METADATA} ({', '.join(kinds)})",) if kinds else (),
        )

    def readable(self, folder: Path, headers: list[FrameHeader]) -> list[FrameHeader]:
        """Return the headers that could be read. Raises MediaError for others, unless damage is allowed."""
        damaged = [header for header in headers if header.problem]
        if damaged and (not self.allow_damaged or len(damaged) == len(headers)):
            advice = "" if len(damaged) == len(headers) else "; with --allow-damaged the frame before stands in"
            raise MediaError(
                f"{folder}: {len(damaged)} of {len(headers)} frames cannot be read: {cite_frames(damaged)}{advice}"
            )
        return [header for header in headers if not header.problem]

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:  # noqa: ARG002 - no need here
        """Yield every frame after the first `skip`. Raises ImageError for one that cannot be read."""
        self.faults = Faults()
        last: Frame | None = None
        for number in range(skip, len(self.paths)):
            pts = self.first + number
            try:
                last = self.read(number)
            except ReadError:
                raise
            except ImageError as error:
                if not self.allow_damaged:
                    raise DamagedFrameError(self.paths[number], str(error)) from error
                last = last or self.nearest(number)
                self.faults.repeated.append(pts)
                self.faults.lost_s = float(len(self.faults.repeated) / self.info.frame_rate)
            yield replace(last, pts=pts)

    def nearest(self, number: int) -> Frame:
        """Return the last frame before `number` that can be read, or the first after it. Raises MediaError."""
        for other in [*range(number - 1, -1, -1), *range(number + 1, len(self.paths))]:
            with suppress_damage(ImageError):
                return self.read(other)
        raise MediaError(f"{self.info.path}: holds no frame that can be read")

    def read(self, number: int) -> Frame:
        """Return one frame of the size and depth of all. Raises ImageError."""
        info, path = self.info, self.paths[number]
        file = self.place(read_image(path, was_readable=True))
        tagged = tagged_color(path)
        try:
            file = file if tagged or self.template.icc or self.template.is_linear else file.in_srgb()
        except ValueError as error:
            raise ImageError(f"{path}: {error}") from error
        image, alpha = file.image, file.alpha if info.alpha else None
        image = to_full_range(image) if tagged and not tagged.full_range else image
        if info.bit_depth > 8 and image.dtype == np.uint8:
            image = cast(ImageArray, image.astype(np.uint16) * np.uint16(257))
            alpha = None if alpha is None else cast(Plane, alpha.astype(np.uint16) * np.uint16(257))
        elif info.bit_depth == 8:
            image, alpha = to_eight_bit(image), None if alpha is None else to_eight_bit(alpha)
        if info.alpha and alpha is None:
            alpha = cast(Plane, np.full(image.shape[:2], np.iinfo(image.dtype).max, image.dtype))
        if image.shape[:2] != (info.height, info.width):
            image, alpha = on_black(image, alpha, info.height, info.width, BLACK * self.template.is_linear)
        return Frame(image, self.first + number, 1, alpha)

    def place(self, file: ImageFile) -> ImageFile:
        """Return an EXR in the window that all frames share, since each may have another data window."""
        if not isinstance(header := file.metadata.header, ExrHeader):
            return file
        self.faults.changes += [note for note in file.notes if note not in self.faults.changes]
        window = header.display.grow(self.template.overscan)
        alpha = None if file.alpha is None else change_window(file.alpha, header.canvas, window, 0)
        return replace(file, image=change_window(file.image, header.canvas, window, BLACK), alpha=alpha)


def on_black(
    image: ImageArray, alpha: Plane | None, height: int, width: int, black: int = 0
) -> tuple[ImageArray, Plane | None]:
    """Return the image with its aspect kept in the middle of another size, black (and transparent) around it."""
    factor = min(width / image.shape[1], height / image.shape[0])
    inner_width, inner_height = max(1, round(image.shape[1] * factor)), max(1, round(image.shape[0] * factor))
    top, left = (height - inner_height) // 2, (width - inner_width) // 2
    margins = ((top, height - inner_height - top), (left, width - inner_width - left))
    framed = cast(
        ImageArray, np.pad(resize_bicubic(image, inner_height, inner_width), (*margins, (0, 0)), constant_values=black)
    )
    return framed, None if alpha is None else np.pad(resize_bicubic(alpha, inner_height, inner_width), margins)
