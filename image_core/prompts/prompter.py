"""Write the prompt of an image from the tags that a model finds in it, and the text that it shows."""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from image_core.device.memory import attempt, empty_cache
from image_core.errors import OutOfMemoryError
from image_core.images import to_images
from image_core.options.upscale import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.prompts.tagger import Tagger, load_tagger
from image_core.prompts.written import Reader, load_reader, said_of
from image_core.reporting.remarks import Remark


def published_prompt(tags: Sequence[str], prompt: str) -> str:
    """Join words as the published test code writes it; with nothing of the user's it ends in ", ,"."""
    return f"{', '.join(tags)}, {prompt},"


class Prompter:
    """Name what images show. prompt: the user's own words, put behind the tags. reader: adds the text in the image."""

    def __init__(self, prompts: Prompts, tagger: Tagger, prompt: str, reader: Reader | None = None) -> None:
        self.prompts, self.tagger, self.prompt, self.reader = prompts, tagger, prompt, reader

    def describe(self, image: Tensor) -> list[str]:
        """Describe images.

        image: upsampled, (B, 3, H, W) in [-1, 1]. Returns the prompt of each image.
        """
        return [
            published_prompt([*tags, *words], self.prompt)
            for tags, words in zip(self.tags(image), self.written(image), strict=True)
        ]

    def written(self, image: Tensor) -> list[list[str]]:
        """Return what is written in each image, as further tags; nothing without a reader. image: as `describe`."""
        if self.reader is None:
            return [[]] * len(image)
        return [said_of(self.reader.lines(one)) for one in to_images(image, np.uint8)]

    def tags(self, image: Tensor) -> list[list[str]]:
        """Name what each image shows; on the CPU from the first shortage of memory on. Raises OutOfMemoryError."""
        tagger = self.tagger
        tags, enough = attempt(lambda: tagger.tags(image))
        if not enough and (device := tagger.label_embed.device).type != "cpu":
            tagger.to("cpu")
            empty_cache(device)
            self.prompts.report("out of memory: the tagger runs on the CPU from here on")
            tags, enough = attempt(lambda: tagger.tags(image.cpu()))
        if tags is None:
            raise OutOfMemoryError("not enough memory for the tagger; close other programs, or use --prompt-mode none")
        return tags

    def __call__(self, image: Tensor) -> Tensor:
        """Return the embedding of each image's prompt, (B, L, D). image: as `describe`."""
        return torch.cat([self.prompts(prompt) for prompt in self.describe(image)])


def load_prompter(prompts: Prompts, options: UpscaleOptions) -> Prompter | None:
    """Load the tagger of a model; None where all images get the same prompt. "auto" is tags where there is a tagger.

    Raises CheckpointError for a missing or damaged tagger, ModelNotFoundError for text without the extra `ocr`.
    """
    bundle, mode = prompts.bundle, options.prompt_mode
    if mode in ("fixed", "none") or (mode == "auto" and not bundle.has_tagger):
        return None
    reader = load_reader() if mode == "tags+text" else None
    # float32 whatever the model runs in: tags must not depend on it
    return Prompter(prompts, load_tagger(bundle.path / "tagger", prompts.device), options.prompt or "", reader)


def negative_embedding(prompts: Prompts, options: UpscaleOptions) -> Tensor | None:
    """Return what guidance leads away from, (1, L, D); None at guidance 1. Says what guidance costs."""
    if options.guidance == 1:
        return None
    prompts.report(
        Remark(f"guidance {options.guidance:g}: two passes of the model's UNet for every image instead of one")
    )
    return prompts(options.negative_prompt or "")
