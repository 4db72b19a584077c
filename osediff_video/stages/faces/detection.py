"""Find faces and their five landmarks with YuNet (Wu et al. 2023), in OpenCV."""

from pathlib import Path

import cv2
import numpy as np

from image_core.errors import CheckpointError
from image_core.images import ImageArray
from osediff_video.planes.yuv import resize_plane
from osediff_video.stages.faces.alignment import Face

MIN_SCORE = 0.5
"""Low, so that a track lasts through doubtful frames."""

MAX_OVERLAP = 0.3
SMALLEST_LEVEL_PX = 400
LEVEL_STEP = 3
"""YuNet finds faces of 10 to 300 pixels, so larger ones are sought in reduced copies."""


class Detector:
    """max_pixels: of the largest copy that is searched. Raises CheckpointError."""

    def __init__(self, path: Path, max_pixels: float) -> None:
        self.max_pixels = max_pixels
        level = cv2.utils.logging.getLogLevel()
        cv2.utils.logging.setLogLevel(min(level, cv2.utils.logging.LOG_LEVEL_ERROR))  # OpenCV 5 warns about targets
        try:
            weights = np.fromfile(path, np.uint8)  # on Windows, OpenCV opens only ASCII paths
            self.network = cv2.FaceDetectorYN.create("onnx", weights, weights[:0], (32, 32), MIN_SCORE, MAX_OVERLAP)
        except (OSError, cv2.error) as error:
            raise CheckpointError(f"{path}: cannot be read; osediff-video models pull faces replaces it") from error
        finally:
            cv2.utils.logging.setLogLevel(level)

    def __call__(self, image: ImageArray, aspect: float, factor: float) -> list[Face]:
        """Return the faces in 8-bit RGB, each with its score as the weight. factor: by which it was upscaled."""
        height = len(image)
        width = image.shape[1] * aspect
        scale = min(2 / factor, (self.max_pixels / (height * width)) ** 0.5)
        rows: list[np.ndarray] = []
        while True:
            image = resize_plane(image, (max(32, round(scale * height)), max(32, round(scale * width))))
            self.network.setInputSize(image.shape[1::-1])
            found = self.network.detect(cv2.cvtColor(image, cv2.COLOR_RGB2BGR))[1]
            if found is not None:  # a box, five points and the score
                rows.extend(found * [*[width / image.shape[1], height / len(image)] * 7, 1])
            if min(image.shape[:2]) <= SMALLEST_LEVEL_PX:
                break
            scale /= LEVEL_STEP
        best = cv2.dnn.NMSBoxes([row[:4].tolist() for row in rows], [row[14] for row in rows], MIN_SCORE, MAX_OVERLAP)
        faces = []
        for index in best:
            row = rows[index]
            x, y = row[4:14:2], row[5:14:2]
            faces.append(Face(x + 1j * y, aspect, row[14]))
        return faces
