"""Find the models that run before a model: those that its description and `--prefilter` name."""

from typing import NamedTuple

from image_core.bundle import Bundle
from image_core.device.installation import require_torch
from image_core.errors import CheckpointError
from image_core.kinds import COMPACT
from image_core.models.catalogue import find_model
from image_core.networks.community.catalogue import entries


class Prefilters(NamedTuple):
    """Hold them in their order.

    x1: a name; its result replaces the source. restorer: its result is the base of the model's, and has the controls.
    is_redundant: a restorer was named for a model that includes one.
    """

    x1: str | None
    restorer: Bundle | None
    is_redundant: bool = False


NO_PREFILTERS = Prefilters(None, None)


def find_prefilters(model: Bundle, name: str | None) -> Prefilters:
    """Return the prefilters of a model. name: the value of `--prefilter`. Raises as `find_model`."""
    x1 = restorer = None
    is_redundant = False
    for asked in (str(one) for one in (model.config.prefilter, name) if one is not None):
        if asked in entries() and entries()[asked].scale == 1:  # it may still have to be downloaded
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
        elif model.restoration is None and not model.config.pinned:
            restorer = found
        else:
            is_redundant = True
    return Prefilters(x1, restorer, is_redundant)
