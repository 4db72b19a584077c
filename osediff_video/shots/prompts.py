"""Choose a video's prompts: what each shot shows, named once, from its sharpest frame."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

import cv2
import numpy as np

from image_core.images import resize_bicubic, to_tensor
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.types import Frame, ImageArray

if TYPE_CHECKING:
    from torch import Tensor

    from image_core.prompts.prompter import Prompter

FILE = "prompts.json"


@dataclass(frozen=True)
class ShotPrompt:
    """Hold the prompt of one shot.

    first: position of the shot's first frame in the video.
    sharpest: position of the frame that was tagged.
    """

    first: int
    sharpest: int
    prompt: str


def sharpest_frames(frames: Iterable[Frame]) -> Iterator[tuple[int, int, ImageArray]]:
    """Yield for each shot the positions of its first and its sharpest frame, and that image. Holds one image."""
    first, best = 0, (-1.0, 0)
    image: ImageArray | None = None
    for position, frame in enumerate(frames):
        if frame.cut and image is not None:
            yield first, best[1], image
            image = None
        if image is None:
            first, best = position, (-1.0, position)
        if (score := sharpness(frame.image)) > best[0]:
            best, image = (score, position), frame.image
    if image is not None:
        yield first, best[1], image


def sharpness(image: ImageArray) -> float:
    """Return the variance of the Laplacian of the green channel in parts of white: low where motion or focus blurs."""
    green = image[..., 1].astype(np.float32) / np.iinfo(image.dtype).max
    return float(cv2.Laplacian(green, cv2.CV_32F).var())


def describe_shots(frames: Iterable[Frame], prompter: "Prompter", height: int, width: int) -> list[ShotPrompt]:
    """Describe every shot by its sharpest frame, upsampled as the model will see it."""
    return [
        ShotPrompt(first, sharpest, describe_frame(image, prompter, height, width))
        for first, sharpest, image in sharpest_frames(frames)
    ]


def describe_frame(image: ImageArray, prompter: "Prompter", height: int, width: int) -> str:
    return prompter.describe(to_tensor([resize_bicubic(image, height, width)]))[0]


class ScenePrompts:
    """Give each frame the embedding of its scene's prompt.

    shots: in order, from frame 0. None, for a video that can be read only once, tags the first frame of each scene.
    """

    def __init__(self, prompter: "Prompter", shots: list[ShotPrompt] | None, size: tuple[int, int]) -> None:
        self.prompter, self.shots, self.size = prompter, shots, size
        self.embed_prompt, self.prompt, self.tagged = lru_cache(1)(prompter.prompts), "", -1

    def embed(self, index: int, is_cut: bool, image: ImageArray) -> "Tensor":
        """Return the embedding for a frame, (1, L, D)."""
        if self.shots:
            self.prompt = self.shots[max(0, bisect_right(self.shots, index, key=lambda shot: shot.first) - 1)].prompt
        elif self.tagged < 0 or (is_cut and index > self.tagged):
            self.prompt, self.tagged = describe_frame(image, self.prompter, *self.size), index
        return self.embed_prompt(self.prompt)


def write_shots(folder: Path, shots: list[ShotPrompt]) -> None:
    """Store the prompts in the folder of a job, so that resuming does not read the video again. Raises OSError."""
    write_sealed(folder / FILE, {"shots": [asdict(shot) for shot in shots]})


def read_shots(folder: Path) -> list[ShotPrompt] | None:
    """Return what `write_shots` stored in the folder of a job; None when it did not, or it was changed."""
    values = read_sealed(folder / FILE)
    return None if values is None else [ShotPrompt(**shot) for shot in values["shots"]] or None
