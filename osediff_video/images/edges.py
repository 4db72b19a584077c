"""Fill what is transparent with the colours beside it, so that what nobody was to see does not bleed into edges."""

from typing import Any, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.types import ImageArray, Plane
from osediff_video.types.frame import Frame, Samples

LEAST_VARYING_SHARE = 0.1
"""Of neighbouring pixels. Under a sprite lies one colour."""
JPEG_BLOCK_PX = 16


def extend_colors(image: ImageArray, alpha: Plane | None) -> ImageArray:
    """Give what is wholly transparent the colours beside it; all other pixels stay as they are.

    Fills through a pyramid: each level averages the visible colours by their opacity, and lends them to the finer one.
    image: (H, W, 3). alpha: (H, W) of the same type.
    """
    if alpha is None or alpha.all() or not alpha.any():
        return image
    weight = alpha.astype(np.float32)[..., None] / np.float32(np.iinfo(alpha.dtype).max)
    filled = np.rint(filled_from(image.astype(np.float32) * weight, weight))
    is_visible = alpha[..., None] > 0
    return cast(ImageArray, np.where(is_visible, image, filled.astype(image.dtype)))


def cut_visible_part(image: ImageArray, alpha: Plane | None) -> ImageArray | None:
    """Return a large rectangle without a transparent pixel; None if all or nothing is transparent."""
    if alpha is None or alpha.all() or not alpha.any():
        return None
    is_visible = alpha > 0
    distances = cv2.distanceTransform(np.pad(is_visible, 1).astype(np.uint8), cv2.DIST_C, 3)[1:-1, 1:-1]
    row, column = divmod(int(distances.argmax()), alpha.shape[1])
    reach = int(distances[row, column]) - 1
    rows = find_run(is_visible[:, column - reach : column + reach + 1].all(axis=1), row)
    columns = find_run(is_visible[rows].all(axis=0), column)
    return image[rows, columns].copy()


def find_run(flags: NDArray[np.bool_] | np.bool_, place: int) -> slice:
    """Return the run of true flags around a place, beginning on the grid of JPEG's blocks if it can."""
    gaps = np.flatnonzero(np.logical_not(flags))
    start = int(gaps[gaps < place].max(initial=-1)) + 1
    stop = int(gaps[gaps > place].min(initial=np.size(flags)))
    return slice(min(start + -start % JPEG_BLOCK_PX, place), stop)


def hides_picture(image: ImageArray, alpha: Plane) -> bool:
    """Return whether the colours under an alpha of 0 vary as a picture's do: games keep gloss or glow in alpha."""
    is_hidden = (alpha[:, 1:] == 0) & (alpha[:, :-1] == 0)
    if not (is_hidden.any() and alpha.any()):
        return False
    return bool((image[:, 1:][is_hidden] != image[:, :-1][is_hidden]).any(axis=1).mean() > LEAST_VARYING_SHARE)


def filled_from(colors: NDArray[np.float32], weight: NDArray[np.float32]) -> NDArray[np.float32]:
    """Return colours without holes. colors: (H, W, 3), multiplied by `weight`, (H, W, 1)."""
    height, width = weight.shape[:2]
    divisor = np.maximum(weight, 1e-9)
    own: NDArray[np.float32] = np.divide(colors, divisor, dtype=np.float32)
    del divisor
    if (weight > 0).all() or (height, width) == (1, 1):
        return own
    size = ((width + 1) // 2, (height + 1) // 2)
    smaller = [cv2.resize(plane, size, interpolation=cv2.INTER_AREA) for plane in (colors, weight)]
    coarse = filled_from(smaller[0].reshape(*size[::-1], 3), smaller[1].reshape(*size[::-1], 1))
    lent = cv2.resize(coarse, (width, height), interpolation=cv2.INTER_LINEAR).reshape(height, width, 3)
    result: NDArray[np.float32] = np.where(weight > 0, own, lent)
    return result


def unpremultiplied(color: NDArray[Any], alpha: NDArray[Any]) -> NDArray[Any]:
    """Divide (H, W, C) colours that were stored multiplied by their (H, W) alpha."""
    white = np.iinfo(color.dtype).max
    share = np.maximum(alpha, 1)[..., None].astype(np.float64) / white
    straight = color / share
    straight = np.minimum(straight, white)
    return np.rint(straight).astype(color.dtype)


class Unfilled:
    """Mark, in `Frame.side`, a frame whose colours stay as they are where its alpha is 0."""


def fill_transparent(frame: Frame) -> Samples:
    """Return the samples of a decoded frame, with `extend_colors` if it has alpha."""
    is_filled = frame.alpha is not None and Unfilled not in frame.side
    return extend_colors(frame.image, frame.alpha) if is_filled else frame.samples
