"""Make pairs of moments: what several frames of a coded video tell of the last one, and the truth.

The motion is estimated, as it is when a video is upscaled, so that a model learns what such an estimate looks like
where motion is found and where it is not.
"""

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from osediff_video.temporal.neighbours import starts_of
from train.data.codec import Coding, degrade_clip
from train.data.degrade import PRESETS
from train.data.encoders import Clip, draw_encoder, transcode
from train.data.stills import still_clip

MOMENT_PX, SCALE = 384, 4
FEWEST_FRAMES, MOST_FRAMES = 3, 10
PASSERS_BY = 0.4
"""Share of moments in which something else moves in front."""

ONLY_SMALL = 0.6
"""Share that is only made small before it is encoded; others have been through a camera."""


def draw_moment(highs: NDArray[np.uint8], rng: Generator) -> NDArray[np.uint8]:
    """Return the fused enlargement of a clip's last frame, and that frame: (2, MOMENT_PX, MOMENT_PX, 3)."""
    frames = int(rng.integers(FEWEST_FRAMES, MOST_FRAMES + 1))
    clip = still_clip(highs[rng.integers(len(highs))], frames, MOMENT_PX, rng)
    if rng.random() < PASSERS_BY:
        clip = in_front(still_clip(highs[rng.integers(len(highs))], frames, MOMENT_PX, rng), clip, rng)
    return np.stack([fused(small_clip(clip, rng)), clip[-1]])


def in_front(passing: Clip, clip: Clip, rng: Generator) -> Clip:
    """Show one clip inside an ellipse that moves over another clip."""
    centre, step = rng.uniform(0.2, 0.8, 2) * MOMENT_PX, rng.uniform(-8, 8, 2)
    axes, angle, result = rng.uniform(0.1, 0.4, 2) * MOMENT_PX, rng.uniform(0, 180), clip.copy()
    for number, image in enumerate(result):
        place = (centre + number * step).tolist()
        shape = cv2.ellipse(np.zeros(image.shape[:2], np.uint8), (place, (2 * axes).tolist(), angle), 255, -1)
        image[shape > 0] = passing[number][shape > 0]
    return result


def small_clip(clip: Clip, rng: Generator) -> Clip:
    """Return the clip as it is stored: a quarter as large, and through an encoder."""
    if rng.random() >= ONLY_SMALL:
        return degrade_clip(clip, PRESETS["light"], Coding(), rng)
    size, blur = (MOMENT_PX // SCALE, MOMENT_PX // SCALE), rng.uniform(0.2, 1.6)
    soft = [cv2.GaussianBlur(image, (0, 0), blur) for image in clip]
    return transcode(
        np.stack([cv2.resize(image, size, interpolation=cv2.INTER_AREA) for image in soft]), *draw_encoder(rng)
    )


def fused(clip: Clip) -> NDArray[np.uint8]:
    """Return the last frame of a clip as the model gets it in a video."""
    return starts_of(clip, MOMENT_PX, MOMENT_PX)[-1].astype(np.uint8, copy=False)
