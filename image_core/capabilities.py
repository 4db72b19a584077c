"""Describe what a model can do, and compare that with what options need. Standard library only."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from image_core.errors import CheckpointError, ModelNotFoundError, OseDiffError
from image_core.needs import NETWORK
from image_core.option_spec import Need, OptionSpec, specs_of
from image_core.options import UpscaleOptions


@dataclass(frozen=True, kw_only=True)
class Capabilities:
    """Hold what a model can do together with its prefilters. The defaults are those of a plain single-image model.

    has_latent: it is a one-step diffusion model. has_detail: a single-image or clip model runs, after any first stage.
    has_first_stage: a compact network restores the source. is_cascade: the model was trained on that network's result.
    has_x1_prefilter: an x1 model replaces the source. has_fidelity, controls: what it offers beside the strength.
    From `prompts` on, a bundle may rule out what its kind allows. prompts: all that it takes; None is any text.
    """

    name: str
    has_latent: bool = False
    has_detail: bool = True
    has_first_stage: bool = False
    is_cascade: bool = False
    has_x1_prefilter: bool = False
    reads_clips: bool = False
    generative: bool = False
    has_fidelity: bool = False
    max_strength: float = 1.0
    controls: tuple[str, ...] = ()
    removes_grid: bool = False
    uses_prefilter: bool = True
    prompts: tuple[str, ...] | None = None
    has_tagger: bool = True
    has_adapters: bool = True
    restores_without_unet: bool = True
    takes_tiny_decoder: bool = True

    @property
    def has_network(self) -> bool:
        return self.has_detail or self.has_first_stage

    @property
    def reads_prompts(self) -> bool:
        return self.has_latent and (self.prompts is None or len(self.prompts) > 1)

    @property
    def reads_frames(self) -> bool:
        return not self.reads_clips

    @property
    def skips_frames(self) -> bool:
        return self.has_detail and self.reads_frames

    @property
    def can_fuse(self) -> bool:
        return self.has_first_stage or self.has_latent or not self.has_detail

    @property
    def keeps_deadlines(self) -> bool:
        """Return whether live video can bypass all of it for a frame."""
        is_chain = self.has_first_stage and self.has_detail and not self.is_cascade
        return not (is_chain or self.has_x1_prefilter)

    @property
    def is_osediff(self) -> bool:
        return self.has_latent and self.takes_tiny_decoder and not self.has_fidelity

    def meets(self, need: Need, name: str, value: Any) -> bool:
        """Return whether the model has what an option needs for a value."""
        if need.capability == "controls":
            return name in self.controls
        if need.capability == "max_strength":
            return bool(value <= self.max_strength)
        if need.capability == "prompts":
            return self.prompts is None or value in self.prompts
        return bool(getattr(self, need.capability))


class Objection(NamedTuple):
    """Say that a model refuses an option with an error and a whole message, or without one, why it ignores it."""

    option: str
    flag: str
    reason: str
    error: type[OseDiffError] | None = None

    def __str__(self) -> str:
        return self.reason if self.error else f"{self.flag}: without effect, {self.reason}"


def describe_need(model: Capabilities, need: Need, name: str, flag: str, value: Any = None) -> Objection:
    reason = need.reason.format(model=model, flag=flag, value=value)
    return Objection(name, flag, reason, CheckpointError if need.otherwise == "refuse" else None)


def judge_value(model: Capabilities, spec: OptionSpec, value: Any) -> Objection | None:
    """Return the objection of the first need that is not met."""
    for need in spec.list_needs(value):
        if not model.meets(need, spec.name, value):
            flag = " ".join(spec.words(value)) if need.only or spec.kind == "bool" else spec.flag
            return describe_need(model, need, spec.name, flag, value)
    return None


def judge_options(model: Capabilities, options: object) -> Iterator[Objection]:
    """Yield the objections to a dataclass of options."""
    owner: type = type(options)
    return filter(None, (judge_value(model, spec, getattr(options, spec.name)) for spec in specs_of(owner)))


def judge_backend(model: Capabilities, options: UpscaleOptions, precision: str, engine: str) -> Iterator[Objection]:
    if precision == "mixed" and model.has_network and not model.has_latent:
        reason = f"{model.name} has no autoencoder to run in another precision; leave out --precision mixed"
        yield Objection("precision", "--precision", reason, CheckpointError)
    if options.compile and engine in ("kernel", "vulkan", "onnxruntime"):
        reason = f"engine {engine!r} is not compiled by torch; leave out --compile, or use --engine torch"
        yield Objection("compile", "--compile", reason, ModelNotFoundError)
    for name, value in (("precision", precision), ("engine", engine)):
        if value != "auto" and not model.has_network:
            yield describe_need(model, NETWORK, name, f"--{name}")


def raise_refusal(objections: Iterable[Objection]) -> None:
    for objection in objections:
        if objection.error:
            raise objection.error(objection.reason)


def require(model: Capabilities, need: Need, feature: str) -> None:
    """Raise CheckpointError if the model lacks what a feature needs that is no option."""
    if not model.meets(need, feature, None):
        raise CheckpointError(describe_need(model, need, feature, feature).reason)
