"""Decide how much a restorer can help each face. Every limit is gradual, so that the effect cannot pop."""

from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np

from image_core.images import ImageArray, Values
from image_core.upscalers.added_detail import ramp
from osediff_video.stages.faces.alignment import Face, crop_face

# Each pair is where the restoration starts, and where it is full.
SCORE = (0.78, 0.87)
SOURCE_EYES_PX = (5.0, 7.0)
NOSE_OFFSET = (0.45, 0.3)
"""From the midline of eyes and mouth, in eye distances. At 0.5 the nose lies below an eye."""
NEIGHBOUR_DISTANCE = (1.5, 2.0)
"""In eye distances; faces that are closer cover each other."""
SHADING = (0.05, 0.09)
SHARPNESS = (0.42, 0.35)
RESOLVED_EYES_PX = (45.0, 30.0)
"""A face that is smaller in the source lacks detail, however much the upscaler has sharpened it."""

SHADING_PX = 64
SHARPNESS_PX = 384


def weigh_faces(image: ImageArray, faces: Sequence[Face], factor: float) -> list[Face]:
    """Replace the detector's scores by weights. factor: by which the image was upscaled."""
    weighed = []
    for face in faces:
        others = (one for one in faces if one is not face and one.weight > SCORE[0])
        nearest = min((abs(one.centre - face.centre) for one in others), default=np.inf)
        weight = min(
            ramp(face.weight, SCORE),
            ramp(face.eye_distance / factor, SOURCE_EYES_PX),
            ramp(measure_turn(face), NOSE_OFFSET),
            ramp(nearest / face.eye_distance, NEIGHBOUR_DISTANCE),
        )
        if weight:
            is_soft = ramp(measure_sharpness(image, face), SHARPNESS)
            weight *= ramp(measure_shading(image, face), SHADING)
            weight *= max(is_soft, ramp(face.eye_distance / factor, RESOLVED_EYES_PX))
        weighed.append(replace(face, weight=weight))
    return weighed


def measure_turn(face: Face) -> float:
    left, right, nose, *mouth = face.landmarks
    middle = np.mean([left, right, *mouth])
    return float(abs(((nose - middle) / (right - left + 1e-6)).real))


def measure_shading(image: ImageArray, face: Face) -> float:
    """Return the contrast within the skin, relative to that of the features: near 0 in a drawing."""
    features = crop_features(image, face, SHADING_PX)
    skin, lines = np.quantile(cv2.morphologyEx(features, cv2.MORPH_GRADIENT, np.ones((3, 3))), (0.35, 0.95))
    return float(skin / (lines + 0.1))


def crop_features(image: ImageArray, face: Face, side: int) -> Values:
    """Return the luma from the eyebrows to the chin."""
    luma = cv2.cvtColor(crop_face(image, face, side), cv2.COLOR_RGB2GRAY)
    return luma[side * 3 // 8 : side * 13 // 16, side * 5 // 16 : side * 11 // 16].astype(np.float32)


def measure_sharpness(image: ImageArray, face: Face) -> float:
    """Return the contrast of the finest detail around eyes and mouth, relative to that of their shapes."""
    features = crop_features(image, face, SHARPNESS_PX)
    fine, medium, coarse = (cv2.GaussianBlur(features, (0, 0), sigma) for sigma in (0.7, 1.5, 4))
    # the strongest edges, since grain is everywhere
    return float(np.quantile(np.abs(fine - medium), 0.99) / (np.quantile(np.abs(medium - coarse), 0.99) + 0.1))
