"""Define the frame that travels from the decoder to the encoder."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from image_core.controls import Controls
from image_core.images import ImageArray
from osediff_video.types.planes import Plane, Planes


@dataclass(frozen=True, init=False)
class Frame:
    """Hold a picture, as RGB or as YUV planes, and its exact time.

    image: (H, W, 3) RGB, uint8 or uint16; of a frame with planes it is computed on first use.
    planes: the YUV samples; None for a frame that was made from RGB.
    pixels: whichever of the two the frame was made from. As the only field that holds the picture, it lets
        `dataclasses.replace` copy a frame without converting it, and a new `image` or new `planes` replace it whole.
    pts, duration: in the time base of its VideoInfo; duration 0 is unknown.
    alpha: (H, W) of the same dtype as the image, or None.
    cut: the frame begins a shot.
    settings_index: its entry in the `--shots` file; None is the settings of the whole video. Up to 0.3.0: treatment.
    captions: closed captions, three bytes for each pair of characters.
    original: the pixels that the frame was first made with, which `replace` hands on. The encoder takes from them
        what models lose: that a picture is grey, and values outside RGB.
    damage: what was found in its scene, for the automatic controls; None where nothing is known.
    """

    pixels: ImageArray | Planes
    pts: int
    duration: int
    alpha: Plane | None
    cut: bool
    settings_index: int | None
    captions: bytes
    original: ImageArray | Planes
    damage: Controls | None

    def __init__(
        self,
        image: ImageArray | None = None,
        pts: int = 0,
        duration: int = 0,
        alpha: Plane | None = None,
        cut: bool = False,
        settings_index: int | None = None,
        captions: bytes = b"",
        *,
        planes: Planes | None = None,
        pixels: ImageArray | Planes | None = None,
        original: ImageArray | Planes | None = None,
        treatment: int | None = None,
        damage: Controls | None = None,
    ) -> None:
        settings_index = settings_index if treatment is None else treatment
        pixels = image if image is not None else planes or pixels
        if pixels is None or (image is not None and planes is not None):
            raise ValueError("a frame needs either an image or planes")
        vars(self).update(pixels=pixels, original=pixels if original is None else original, pts=pts, duration=duration)
        vars(self).update(alpha=alpha, cut=cut, settings_index=settings_index, captions=captions, damage=damage)

    treatment = property(lambda self: self.settings_index)

    if TYPE_CHECKING:  # as fields, so that `replace(frame, image=...)` passes the type check
        image: ImageArray
        planes: Planes | None
    else:

        @property
        def image(self) -> ImageArray:
            return self.pixels.rgb if isinstance(self.pixels, Planes) else self.pixels

        @property
        def planes(self) -> Planes | None:
            return self.pixels if isinstance(self.pixels, Planes) else None
