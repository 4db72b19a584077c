"""Film a printed page with a shaking camera."""

import cv2
import numpy as np

HEIGHT, WIDTH, SCALE = 192, 256, 4


def shown(image, x, y):
    """A part of a page, seen by a camera that has moved by so many pixels of it."""
    matrix = np.array([[1, 0, -x - 16.0], [0, 1, -y - 16]])
    return cv2.warpAffine(image, matrix, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC)


def hand_held(image, count=12, shake=1.4):
    path = np.cumsum(np.random.default_rng(4).normal(0, shake, (count, 2)), 0)
    return [shown(image, *place) for place in path - path[-1]]


def small(image):
    return cv2.resize(image, (WIDTH // SCALE, HEIGHT // SCALE), interpolation=cv2.INTER_AREA)


def printed(words, side=320):
    """A page of lines of growing letters."""
    page = np.full((4 * side, 4 * side, 3), 235, np.uint8)
    for line in range(12):
        at, size = (40, 100 + 100 * line), 1.6 + 0.12 * line
        cv2.putText(page, f"{line} {words}", at, cv2.FONT_HERSHEY_COMPLEX, size, (40, 30, 20), 5, cv2.LINE_AA)
    return cv2.resize(page, (side, side), interpolation=cv2.INTER_AREA)
