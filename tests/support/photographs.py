"""Draw pictures with the statistics of a photograph: shaded patches of muted colour, from black to white."""

import cv2
import numpy as np


def draw_photograph(seed=0, height=96, width=128):
    random = np.random.default_rng(seed)
    image = np.zeros((height, width, 3), np.float32)
    for _ in range(150):
        color = random.uniform(-0.2, 1.1) * random.uniform(0.7, 1.15, 3)
        centre = random.integers((width, height)).tolist()
        cv2.circle(image, centre, int(random.integers(4, height // 6)), color.tolist(), -1)
    return np.rint(255 * cv2.GaussianBlur(image.clip(0, 1), (0, 0), 0.7)).astype(np.uint8)
