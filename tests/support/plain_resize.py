"""The cheapest single-image model, for tests whose subject is not the picture."""

import cv2

from image_core.device.memory import Planner
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Prediction, Upscaler


class PlainResize(Upscaler):
    """Resize bicubically; scale 1 returns images as they are."""

    has_user_code = False  # it stands in for a model of the package

    def __init__(self, scale=1.0):
        super().__init__(UpscaleOptions(scale), Planner("cpu", bytes_per_pixel=1), "plain resize", "plain resize")
        self.planner.most_workers = 1

    def forward(self, batch):
        images = batch.images
        if images[0].shape[:2] != batch.size:
            images = [cv2.resize(image, batch.size[::-1], interpolation=cv2.INTER_CUBIC) for image in images]
        return [Prediction(image) for image in images]
