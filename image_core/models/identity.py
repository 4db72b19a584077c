"""Tell one model from another by its weights and numbers, whatever its card, its licence or its folder say."""

import hashlib
import json
from collections.abc import Mapping
from pathlib import PurePosixPath

from image_core.bundle import LIGHT_UNET, Bundle
from image_core.bundle.description import BASE_CONV_IN, BUNDLED_ESTIMATORS
from image_core.options.upscale import INT8_FILE
from image_core.step import EPSILON

NUMBERS = ("autoencoder", "timestep", "alpha_bar", "latent_scale", "color_fix", "prompts")
"""What a bundle says of itself that shapes every result."""


def with_first_estimator(files: Mapping[str, str]) -> dict[str, str]:
    """Return a bundle's hashes by file name, with one hash for every version of the bundled estimator."""
    return {name: BUNDLED_ESTIMATORS[0] if digest in BUNDLED_ESTIMATORS else digest for name, digest in files.items()}


def weights_digest(bundle: Bundle, *, light: bool = True) -> str:
    """Return 16 hexadecimal digits that change with every weight and number that shapes a result.

    light: count the light UNet.
    """
    numbers = {name: getattr(bundle.config, name) for name in NUMBERS}
    if bundle.config.prediction != EPSILON:  # the default is left out, so that stored jobs still find their model
        numbers["prediction"] = bundle.config.prediction
    if bundle.config.pinned:
        numbers["pinned"] = [bundle.config.single_frame, bundle.config.source_chroma]
    if (base := bundle.restoration) and base is not bundle:
        numbers["setting_of"] = with_first_estimator(base.config.files)
    tiny = PurePosixPath(bundle.config.tiny_decoder or "tiny_decoder")
    # a tiny decoder is named beside this where it is used
    files = {
        name: digest
        for name, digest in with_first_estimator(bundle.config.files).items()
        if name not in (INT8_FILE, BASE_CONV_IN)
        and (light or not name.startswith(f"{LIGHT_UNET}."))
        and tiny not in PurePosixPath(name).parents
    }
    return hashlib.sha256(json.dumps([numbers, files], sort_keys=True).encode()).hexdigest()[:16]
