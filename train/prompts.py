"""Choose the prompts of a run of Stable Diffusion: RAM's tags of each ground-truth crop, caption files, or none."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import torch
from torch import Tensor

from image_core.errors import CheckpointError, RecipeError
from image_core.models.download import pull as downloads
from image_core.models.published import TAGGER
from image_core.prompts.ram import RAM_FILE, read_ram
from image_core.prompts.tagger import TAG_LIST, THRESHOLDS, Tagger
from image_core.prompts.text_encoder import find_cut_prompts
from train.data.files import caption, find_sources
from train.settings.recipe import Recipe

NO_TAGGER = "none"
GET_RAM = f"run `osediff-video models pull sd21 --tagger`, or pass --set sd21.tagger=PATH/{RAM_FILE}"


@dataclass(frozen=True)
class TrainingPrompts:
    """Give each sample its prompt.

    tagger: plain RAM, for samples without a caption. uses_captions: whether caption files are read.
    """

    tagger: Tagger | None = None
    uses_captions: bool = False

    @property
    def sources(self) -> list[str]:
        """Return where the prompts come from, as a checkpoint records it: "captions", "tags", both or neither."""
        used = {"captions": self.uses_captions, "tags": self.tagger is not None}
        return [name for name, is_used in used.items() if is_used]

    def __call__(self, high: Sequence[Tensor] | Tensor, captions: Sequence[str]) -> list[str]:
        """Return the prompts of B samples. high: the ground truth of each, (T, 3, H, W) in [-1, 1]."""
        return [self._describe(clip, text) for clip, text in zip(high, captions, strict=True)]

    def _describe(self, clip: Tensor, text: str) -> str:
        if self.uses_captions and text:
            return text
        if self.tagger is None:
            return ""
        # one image at a time: in a batch, rounding would make tags depend on the number of processes
        (tags,) = self.tagger.tags(clip[len(clip) // 2][None])
        return ", ".join(tags)


def choose_prompts(
    recipe: Recipe, device: torch.device, earlier: list[str] | None = None
) -> tuple[TrainingPrompts, list[str]]:
    """Return the prompts of a run, and the lines that tell the user about them.

    earlier: the sources that the run has used so far, if its checkpoint records them.
    Raises CheckpointError for unusable weights of RAM, RecipeError for unreadable captions or if RAM is gone.
    """
    if recipe.model != "sd21":
        return TrainingPrompts(uses_captions=True), []
    captions = {path: caption(path) for images, videos in find_sources(recipe.data) for path in (*images, *videos)}
    weights = _choose_ram(recipe.sd21.tagger, all(captions.values()), earlier)
    tagger = read_ram(weights).to(device) if weights else None
    is_ram_named = recipe.sd21.tagger not in ("", NO_TAGGER)
    prompts = TrainingPrompts(tagger, uses_captions=any(captions.values()) and not is_ram_named)

    notes = [_describe_sources(prompts, weights, captions)]
    if earlier is not None and earlier != prompts.sources:
        notes.append(f"warning: up to its checkpoint, this run used {' and '.join(earlier) or 'no prompts'}")
    texts = {f"the caption of {path}": text for path, text in captions.items() if text and prompts.uses_captions}
    if prompts.sources and recipe.vsd.weight:
        texts["vsd.negative_prompt"] = recipe.vsd.negative_prompt
    return prompts, notes + _describe_cuts(Path(recipe.sd21.base), texts)


def check_same_prompts(sources: Sequence[list[str]]) -> None:
    """Raise RecipeError unless all processes have the same `sources` of prompts: RAM may be on one machine only."""
    if any(other != sources[0] for other in sources):
        found = "; ".join(" and ".join(own) or "no prompts" for own in sources)
        raise RecipeError(f"the processes found different prompts ({found}); put RAM and captions on every machine")


def with_negative_prompt(recipe: Recipe, sources: list[str]) -> Recipe:
    """Empty the negative prompt of a run without prompts, as the paper's ablation does."""
    if sources or recipe.model != "sd21":
        return recipe
    return replace(recipe, vsd=replace(recipe.vsd, negative_prompt=""))


def find_ram() -> Path | None:
    """Return RAM's weights if they are in the working folder or among the downloads, beside their two lists."""
    for folder in (Path(), downloads.downloads_folder() / TAGGER[-1].folder):
        if all((folder / name).is_file() for name in (RAM_FILE, TAG_LIST, THRESHOLDS)):
            return folder / RAM_FILE
    return None


def _choose_ram(setting: str, all_captioned: bool, earlier: list[str] | None) -> Path | None:
    if setting == NO_TAGGER:
        return None
    if setting:
        return _resolve_ram(Path(setting))
    if earlier is None:
        return None if all_captioned else find_ram()
    if "tags" not in earlier:  # a later download must not change a run that has begun
        return None
    if weights := find_ram():
        return weights
    raise RecipeError(f"this run trains on RAM's tags, but {RAM_FILE} was not found; {GET_RAM}")


def _resolve_ram(path: Path) -> Path:
    """Return the weights that `sd21.tagger` names, as a file or by its folder. Raises CheckpointError."""
    weights = path / RAM_FILE if path.is_dir() else path
    if not weights.is_file():
        raise CheckpointError(
            f"sd21.tagger: {weights}: no such file; training needs RAM as published, without the DAPE adapters that an "
            "installed model has merged in. `osediff-video models pull sd21 --tagger` downloads it"
        )
    return weights


def _describe_sources(prompts: TrainingPrompts, weights: Path | None, captions: dict[Path, str]) -> str:
    count = sum(map(bool, captions.values()))
    captioned = f"{count} of {len(captions)} files have captions"
    if not prompts.sources:
        return (
            "warning: no tagger and no caption files: training on empty prompts and an empty negative prompt, as in "
            f"the paper's ablation. For the paper's tags, {GET_RAM}"
        )
    if not prompts.uses_captions:
        ignored = f"; {captioned}, which sd21.tagger overrides" if count else ""
        return f"prompts: tags of each ground-truth crop, from {weights}{ignored}"
    if weights:
        return f"prompts: {captioned}; the others are tagged by {weights}"
    if count < len(captions):
        return f"warning: only {captioned}; the others train on the empty prompt"
    return "prompts: caption files"


def _describe_cuts(base: Path, texts: dict[str, str]) -> list[str]:
    """Return a warning if the text encoder cuts any of `texts`, which are keyed by where they come from."""
    if not texts:
        return []
    cut, length = find_cut_prompts(base, list(texts.values()))
    if not cut:
        return []
    others = f" and {len(cut) - 1} more" if len(cut) > 1 else ""
    return [f"warning: the text encoder reads {length} tokens, so it cuts off {list(texts)[cut[0]]}{others}"]
