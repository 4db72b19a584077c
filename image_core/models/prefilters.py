"""Find the models that run before a model: those that its description and `--prefilter` name."""

from collections.abc import Callable
from typing import NamedTuple

from image_core.bundle import Bundle
from image_core.community.catalogue import entries
from image_core.device.installation import require_torch
from image_core.errors import CheckpointError
from image_core.kinds import COMPACT
from image_core.models.catalogue import find_model


class Prefilters(NamedTuple):
    """Hold them in their order.

    x1: a name; its result replaces the source. restorer: its result is the base of the model's, and has the controls.
    """

    x1: str | None
    restorer: Bundle | None


def find_prefilters(model: Bundle, name: str | None, report: Callable[[str], None] = lambda _: None) -> Prefilters:
    """Return the prefilters of a model. name: the value of `--prefilter`. Raises as `find_model`."""
    x1 = restorer = None
    for asked in (str(one) for one in (model.config.prefilter, name) if one is not None):
        if asked in entries() and entries()[asked].scale == 1:  # a plan does not need its download
            if entries()[asked].needs_torch:
                require_torch(f"the model {asked}", "leave it out")
            x1 = asked
            continue
        config = (found := find_model(asked)).config
        if config.kind != COMPACT and config.scale != 1:
            raise CheckpointError(
                f"--prefilter: {config.name} upscales {config.scale:g} times; expected lite-x2 or an x1 model"
            )
        if config.kind != COMPACT:
            x1 = asked
        elif model.restoration is None:
            restorer = found
        else:
            report(f"note: --prefilter {config.name}: without effect, {model.config.name} includes the restoration")
    return Prefilters(x1, restorer)
