"""Compare a model's capabilities with what options need. Standard library only."""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from image_core.errors import CheckpointError, ModelNotFoundError, OseDiffError
from image_core.options.capabilities import Capabilities
from image_core.options.needs import NETWORK, Need
from image_core.options.spec import specs_of
from image_core.options.upscale import UpscaleOptions


class Objection(NamedTuple):
    """Say that a model refuses an option with an error and a whole message, or without one, why it ignores it."""

    option: str
    flag: str
    reason: str
    error: type[OseDiffError] | None = None

    def __str__(self) -> str:
        return self.reason if self.error else f"{self.flag}: without effect, {self.reason}"


def judge_need(model: Capabilities, need: Need, name: str, flag: str, value: Any = None) -> Objection | None:
    """Return the objection if a need is not met."""
    if need.is_met(model, value):
        return None
    reason = need.reason.format(model=model, flag=flag, value=value)
    return Objection(name, flag, reason, CheckpointError if need.otherwise == "refuse" else None)


def judge_options(model: Capabilities, options: object) -> Iterator[Objection]:
    """Yield an objection for each option of a dataclass that has one: that of its first need that is not met."""
    owner: type = type(options)
    for spec in specs_of(owner):
        value = getattr(options, spec.name)
        for need in spec.list_needs(value):
            flag = " ".join(spec.words(value)) if need.only or spec.kind == "bool" else spec.flag
            if spec.commands == ():  # only Python and presets can set it
                flag = spec.name
            if objection := judge_need(model, need, spec.name, flag, value):
                yield objection
                break


def judge_backend(model: Capabilities, options: UpscaleOptions, precision: str, engine: str) -> Iterator[Objection]:
    if precision == "mixed" and model.has_network and not model.has_latent:
        reason = f"{model.name} has no autoencoder to run in another precision; leave out --precision mixed"
        yield Objection("precision", "--precision", reason, CheckpointError)
    if options.compile and engine in ("kernel", "vulkan", "onnxruntime"):
        reason = f"engine {engine!r} is not compiled by torch; leave out --compile, or use --engine torch"
        yield Objection("compile", "--compile", reason, ModelNotFoundError)
    for name, value in (("precision", precision), ("engine", engine)):
        if value != "auto" and (objection := judge_need(model, NETWORK, name, f"--{name}")):
            yield objection


def raise_refusal(objections: Iterable[Objection]) -> None:
    for objection in objections:
        if objection.error:
            raise objection.error(objection.reason)


def require(model: Capabilities, need: Need, feature: str) -> None:
    """Raise CheckpointError if the model lacks what a feature needs that is no option."""
    if objection := judge_need(model, need, feature, feature):
        raise CheckpointError(objection.reason)
