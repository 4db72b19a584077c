"""List what options may need of a model, with what the user is told otherwise. Standard library only."""

from collections.abc import Callable
from typing import Any, Literal, NamedTuple

from image_core.options.capabilities import Capabilities


class Need(NamedTuple):
    """Say what an option needs of a model.

    is_met: gets the model and the value. reason: may name {model}, {flag} and {value}. otherwise: what a job then does.
    only: the values that need it; empty is all but the default. by_value: other values may meet it.
    """

    is_met: Callable[[Capabilities, Any], bool]
    reason: str
    otherwise: Literal["refuse", "note"] = "refuse"
    only: tuple[Any, ...] = ()
    by_value: bool = False

    @property
    def is_latent(self) -> bool:
        return self.is_met is LATENT.is_met

    def when(self, *values: Any) -> Need:
        return self._replace(only=values)


def need_control(name: str) -> Need:
    reason = "{model.name} has no control {flag}; leave it out, or use --model lite-x2"
    return Need(lambda model, _: name in model.controls, reason)


LATENT = Need(
    lambda model, _: model.has_latent,
    "{model.name} does not support {flag}, which needs a model with a latent, such as lite; leave it out",
)
LATENT_BLEND = LATENT._replace(only=("latent",), by_value=True)
FIDELITY = Need(
    lambda model, _: model.has_fidelity, "{model.name} has no control {flag}; use --strength, or --model pisa-sr"
)
STRENGTH = Need(
    lambda model, value: value <= model.max_strength,
    "{model.name} takes {flag} from 0 to {model.max_strength:g}, got {value:g}; pisa-sr takes up to 2",
    by_value=True,
)
PROMPT = Need(
    lambda model, value: model.prompts is None or value in model.prompts,
    "the model {model.name} accepts only its stored prompts {model.prompts}; leave the prompt out, or choose a model "
    "that reads text (osediff-video models list)",
    by_value=True,
)
GUIDANCE = Need(
    lambda model, _: model.reads_prompts,
    "{model.name} reads no prompts, so {flag} has nothing to lead away from; leave it out, or choose a model that "
    "reads text",
)
TAGGER = Need(
    lambda model, _: model.has_tagger,
    "the model {model.name} has no tagger, which {flag} needs; leave it out, or make a model that has one: "
    "osediff-video models pull sd21 --tagger, or import with --tagger",
)
ADAPTERS = Need(
    lambda model, _: model.has_adapters,
    "the model {model.name} has no adapters beside its weights for {flag}: they are merged, or it never had any; "
    "import it again without --merge, or leave it out",
)
WITHOUT_UNET = Need(
    lambda model, _: model.restores_without_unet,
    "the model {model.name} restores in its UNet alone, which {flag} skips; leave it out, or use --model lite",
)
TINY_DECODER = Need(
    lambda model, _: model.takes_tiny_decoder, "{model.name} has a small decoder of its own; leave out {flag}"
)
OSEDIFF = Need(
    lambda model, _: model.has_latent and model.takes_tiny_decoder and not model.has_fidelity,
    "the model {model.name} is not the published OSEDiff: add --model sd21 (after osediff-video models pull sd21 "
    "--tagger), or leave {flag} out",
)
PREFILTER = Need(lambda model, _: model.has_network, "--model none restores nothing; in place of {flag}, use --model")
FUSION = Need(lambda model, _: model.has_first_stage or model.has_latent or not model.has_detail, LATENT.reason)
FRAMES = Need(
    lambda model, _: not model.reads_clips,
    "{model.name} reads whole clips, so it cannot run with {flag}; use --model lite-x2",
)
DEADLINES = Need(
    lambda model, _: not model.is_chain,
    "{flag} cannot keep its deadlines with a chain of models, as in best or --prefilter",
)

NETWORK = Need(lambda model, _: model.has_network, "--model none only resizes", "note")
TEXT = Need(lambda model, _: model.reads_prompts, "{model.name} reads no prompts", "note")
GRID = Need(lambda model, _: model.removes_grid, "it is for best and community models", "note")
NO_RESTORATION = Need(
    lambda model, _: model.uses_prefilter, "{model.name} includes the restoration", "note", by_value=True
)
FIRST_STAGE = Need(
    lambda model, _: model.has_first_stage, "{model.name} has no restoration network that keeps results", "note"
)
SKIPPING = Need(lambda model, _: model.has_detail and not model.reads_clips, "{model.name} runs on every frame", "note")
FILTERING = Need(lambda model, _: not model.reads_clips, "{model.name} needs no temporal filter", "note")
