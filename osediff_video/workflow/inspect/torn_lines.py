"""Find the lines at the bottom of a tape that the switch between its video heads has torn.

They are displaced, have lost their colour, or hold noise. The lines above them show what the subject alone does.
"""

import math
from collections.abc import Sequence

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, Values

TAPE_HEIGHTS = range(240, 609)
TAPE_SHAPES = 1.1, 1.85
MOST_TORN = 0.035
"""Of the height. The heads switch up to 8 lines before the end of each field."""

LINE_PX = 720
MARGIN_PX = 24
DETAIL_PX = 17
SHIFTS_PX = [shift for shift in range(-48, 49) if abs(shift) >= 5]
FIELDS = 2
LEAST_LINES = 2

# In 8-bit code values
FAINT_DETAIL = 0.5
MOST_DETAIL = 3
LEAST_CONTRAST = 2
LEAST_NOISE = 7
LEAST_CHROMA = 8
LEAST_LUMA = 40

LEAST_FIT = 0.4
LEAST_GAIN = 0.3
"""A displaced line reaches this correlation with the line above by a shift, which gains it that much."""

GREY_SHARE = 0.25
NOISE_FACTOR = 3
NOISY_LINES = 4  # the edge of a bar spoils fewer


def count_torn_lines(frames: Sequence[ImageArray]) -> int:
    """Return how many lines are torn in some 8-bit frames from all over a video; 0 if it has no tape's size.

    A flat floor hides a tear, and slanting lines can look like one, so two frames that agree decide.
    """
    counts = [count for frame in frames if has_tape_size(*frame.shape[:2]) and (count := count_in_frame(frame))]
    needed = min(2, len(frames))
    agreed = [count for count in counts if sum(abs(count - other) <= FIELDS for other in counts) >= needed]
    return max(agreed, default=0)


def has_tape_size(height: int, width: int) -> bool:
    return height in TAPE_HEIGHTS and TAPE_SHAPES[0] < width / height < TAPE_SHAPES[1]


def count_in_frame(frame: ImageArray) -> int:
    zone = math.ceil(MOST_TORN * len(frame))
    rows = 2 * zone + FIELDS
    bottom = cv2.resize(frame[-rows:], (LINE_PX, rows), interpolation=cv2.INTER_AREA)
    yuv = cv2.blur(cv2.cvtColor(bottom, cv2.COLOR_RGB2YCrCb).astype(np.float32), (5, 1)).astype(np.float32)
    signs = find_displaced(yuv[..., 0]), find_grey(yuv[FIELDS:]), find_noisy(yuv[..., 0])
    torn = [lines[zone:] for lines in signs if not lines[:zone].any() and lines.sum() >= LEAST_LINES]
    return max((zone - int(lines.argmax()) for lines in torn), default=0)


def find_displaced(luma: Values) -> NDArray[np.bool]:
    """Return the lines whose fine detail fits the line above only when shifted. A slanting edge has little of it."""
    detail = (luma - cv2.blur(luma, (DETAIL_PX, 1))).clip(-MOST_DETAIL, MOST_DETAIL)
    detail[:, :MARGIN_PX] = detail[:, -MARGIN_PX:] = 0
    detail /= np.sqrt(np.square(detail).sum(1, keepdims=True) + LINE_PX * FAINT_DETAIL**2)

    def correlate(shift: int) -> Values:
        return np.asarray((np.roll(detail[FIELDS:], shift, 1) * detail[:-FIELDS]).sum(1))

    best = np.max([correlate(shift) for shift in SHIFTS_PX], 0)
    is_displaced = (best > LEAST_FIT) & (best > correlate(0) + LEAST_GAIN)
    return np.asarray(is_displaced)


def find_grey(yuv: Values) -> NDArray[np.bool]:
    """Return the lines that go on without the colour of those above. A bar has no colour either, and is flat."""
    inside = yuv[:, MARGIN_PX:-MARGIN_PX]
    chroma = np.abs(inside[..., 1:] - 128).mean((1, 2))
    usual = chroma[: len(chroma) // 2].min()
    luma = inside[..., 0]
    above = luma[len(luma) // 2]
    goes_on = np.abs(luma - above).mean(1) < GREY_SHARE * above.mean()
    has_picture = (luma.mean(1) > LEAST_LUMA) & (luma.std(1) > LEAST_CONTRAST)
    return np.asarray((chroma < GREY_SHARE * usual) & (usual > LEAST_CHROMA) & goes_on & has_picture)


def find_noisy(luma: Values) -> NDArray[np.bool]:
    steps = (luma[FIELDS:] - luma[:-FIELDS])[:, MARGIN_PX:-MARGIN_PX].std(1)
    is_noisy = steps > max(LEAST_NOISE, NOISE_FACTOR * steps[: len(steps) // 2].max())
    return np.asarray(is_noisy & is_noisy[-NOISY_LINES:].all())
