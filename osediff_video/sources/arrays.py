"""Read frames that a program already holds, as a source."""

import math
from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction
from typing import cast

import numpy as np
from PIL import Image

from image_core.errors import MediaError
from image_core.images import ImageArray
from osediff_video.files.suffixes import PIPE
from osediff_video.images.hdr_stills import SRGB_TAGS
from osediff_video.images.held import give_image, take_image
from osediff_video.images.image_file import ImageFile
from osediff_video.types import Bookmark, Faults, Frame, Plane, VideoInfo


class ArraySource[Held: (ImageArray, Image.Image)]:
    """Read arrays or PIL images, all of one size and type, one tick of the time base each.

    They come once, as from a pipe, so that an endless generator can be upscaled in bounded memory.
    """

    last_sign = math.inf
    jumps = ()

    def __init__(self, arrays: Iterable[Held], fps: Fraction = Fraction(25)) -> None:
        """Take the first array to learn size and depth. Raises MediaError when there is none, or it is no image."""
        self.arrays: Iterator[Held] = iter(arrays)
        self.faults = Faults()
        first = next(self.arrays, None)
        if first is None:
            raise MediaError("there is no frame to upscale; expected at least one array or PIL image")
        self.like: Held = first
        self.first = take_image(first, "frame 0")
        height, width = self.first.image.shape[:2]
        self.info = VideoInfo(
            path=PIPE,
            width=width,
            height=height,
            time_base=1 / fps,
            frame_rate=fps,
            frame_count_estimate=None,
            duration_s=None,
            bit_depth=16 if self.first.image.dtype == np.uint16 else 8,
            color=SRGB_TAGS,
            container="arrays",
            alpha=self.first.alpha is not None,
        )

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:  # noqa: ARG002 - no need here
        """Yield every frame after the first `skip`. Raises MediaError for one of another size or type."""
        if skip == 0:
            yield Frame(self.first.image, 0, 1, self.first.alpha)
        for number, held in enumerate(self.arrays, 1):
            if number < skip:
                continue
            taken = take_image(held, f"frame {number}")
            if describe_layout(taken) != describe_layout(self.first):
                raise MediaError(
                    f"frame {number}: is {describe_layout(taken)}, but the first is {describe_layout(self.first)}; "
                    "expected one size and type"
                )
            yield Frame(taken.image, number, 1, taken.alpha)

    def give_frame(self, image: ImageArray, alpha: Plane | None) -> Held:
        """Return a result as the kind of object that the first frame was."""
        return cast(Held, give_image(replace(self.first, image=image, alpha=alpha), self.like))


def describe_layout(taken: ImageFile) -> str:
    height, width = taken.image.shape[:2]
    color = "grey" if taken.is_grey else "RGB"
    return f"{width} x {height} of {taken.image.dtype} {color}{'' if taken.alpha is None else ' with alpha'}"
