"""Choose the settings of a fine-tuning recipe for a model and the user's material."""

import logging
import shutil
from pathlib import Path
from typing import Any

import numpy as np

from image_core.bundle import Bundle
from image_core.bundle.description import BASE_CONV_IN
from image_core.device.choice import has_native_bf16
from image_core.device.processor import cores
from image_core.errors import CheckpointError, RecipeError
from image_core.kinds import CASCADE, STABLE_DIFFUSION
from image_core.models.catalogue import find_model, resolve_tier
from image_core.models.importers.base_formats import extract_base
from image_core.models.importers.osediff_layout import OfficialWeights, write_official
from image_core.models.load_generator import read_lora
from image_core.networks.compact.photo_estimator import estimate_image_damage
from image_core.options.controls import LEAST_DENOISE, Controls, round_controls
from image_core.storage.tensors import TensorFile
from train.finetune.material import Survey, choose_holdout
from train.losses.shift_tolerant import weights_path
from train.settings.data import SCALES
from train.stages.tuning import CASCADE_SCALE, check_scale, find_tunable

Tables = dict[str, dict[str, Any]]
"""The keys that replace those of a shipped recipe, by table."""

IMAGE_CROP_PX = 48
CLIP_CROP_PX = 64
LEAST_CROP_PX = 16
"""Sides of the source."""

SD21_CROP_PX = 512
SD21_GRID_PX = 64

CASCADE_BATCH = 6
CLIP_BATCH = 4
"""In place of the recipe's, since these samples cost more."""

MOST_WORKERS = 4
"""Each decodes the same excerpts for itself, so more would gain little."""

CLIP_FRAMES = 6
SCORED_FRAMES = 2
"""The others run without gradients, so that the network also learns what builds up over time."""

PIXELS_PER_REUSE = {"image": 200_000, "video": 32_000}
LEAST_REUSE = 16
"""Decoding then takes a small part of the time."""

LPIPS_WEIGHT = 0.5
LEAST_LPIPS_PX = 32

SIMULATED_CONTROLS = Controls(denoise=0.1, deblur=0.15, deblock=0.25)
VIDEO_MIXTURE = {"clean": 0.3, "video": 0.7}
DEEP_MIXTURE = {"clean": 1.0}

log = logging.getLogger(__name__)


def find_start(model: str | None, scale: int | None) -> tuple[str, Bundle]:
    """Return the model to start from, with its name for the recipe. scale: of the pairs."""
    if model is None or resolve_tier(model).lower() == "auto":
        model = "lite" if scale in (None, CASCADE_SCALE) else "lite-x2"
    bundle = find_model(model)
    if bundle.config.kind == STABLE_DIFFUSION:
        if not bundle.holds(BASE_CONV_IN):
            raise RecipeError(f"{model}: its adapters or VAE have changed its base; pull or import it without --merge")
        return model, bundle
    check_scale(find_tunable(model), scale or round(bundle.config.scale))
    return model, bundle


def choose_bundled_settings(name: str, bundle: Bundle, survey: Survey) -> Tables:
    """Return the changes to the recipe `finetune`."""
    scale = survey.scale or min(SCALES, key=lambda scale: abs(scale - bundle.config.scale))
    kind = "video" if survey.videos else "image"
    side = min(CLIP_CROP_PX if survey.videos else IMAGE_CROP_PX, survey.side_px // scale // 8 * 8)
    if side < LEAST_CROP_PX:
        raise RecipeError(
            f"the good files are {survey.side_px} pixels on a side; x{scale} needs {LEAST_CROP_PX * scale}"
        )
    data: dict[str, Any] = {"folder": None, **survey.places, **choose_holdout(survey, takes_scenes=True)}
    data["crop_px"] = side * scale
    data["reuse"] = max(LEAST_REUSE, round(survey.pixels / PIXELS_PER_REUSE[kind]))
    loss = choose_lpips(LPIPS_WEIGHT, survey) if side * scale >= LEAST_LPIPS_PX else {}
    loop: dict[str, Any] = {"batch": CASCADE_BATCH} if bundle.config.kind == CASCADE else {}
    if survey.scale:
        data |= {"scale": None, "mixture": None}
    else:
        data["scale"] = scale
        if survey.videos or survey.has_deep_images:
            data["mixture"] = VIDEO_MIXTURE if survey.videos else DEEP_MIXTURE
    if survey.videos:
        data["frames"] = CLIP_FRAMES
        loss |= {"frames": SCORED_FRAMES, "warp": 0.3}
        loop["batch"] = CLIP_BATCH
    start: dict[str, Any] = {"generator": name}
    if bundle.restoration is not None:
        start["controls"] = choose_controls(survey)._asdict()
    return {"start": start, "data": data, "loss": loss, "loop": loop}


def choose_workers(device: str) -> int:
    """Return the number of loader processes. Training on a CPU needs all cores itself."""
    return 0 if device == "cpu" else min(MOST_WORKERS, cores() - 1)


def choose_controls(survey: Survey) -> Controls:
    """Return the controls at which the restoration network starts: the usual damage of the sources."""
    estimates = [found for low in survey.lows if (found := estimate_image_damage(low))]
    if not estimates:
        return SIMULATED_CONTROLS
    found = round_controls(Controls(*np.median(estimates, axis=0).tolist()))
    return found._replace(denoise=max(found.denoise, LEAST_DENOISE))


def choose_lpips(weight: float, survey: Survey) -> dict[str, Any]:
    """Return the keys of [loss] for LPIPS, and say so where it is left out."""
    if survey.has_deep_images:
        log.error("note: training without LPIPS, which would trade the exact values of 16-bit images for looks")
        return {"lpips": None}
    try:
        weights_path("alex")
    except CheckpointError:
        log.error("note: training without LPIPS, whose weights come with the extra `train`")
        return {"lpips": None}
    return {"lpips": weight, "lpips_network": "st-alex"}


def choose_sd21_settings(bundle: Bundle, survey: Survey, folder: Path, device: str) -> Tables:
    """Return the changes to the recipe `sd21-one-gpu`, and unpack the model into the run folder for it."""
    side = min(SD21_CROP_PX, survey.side_px // SD21_GRID_PX * SD21_GRID_PX)
    if not side:
        raise RecipeError(f"the good files are {survey.side_px} pixels on a side; this model needs {SD21_GRID_PX}")
    data: dict[str, Any] = {"lists": None, **survey.places, **choose_holdout(survey, takes_scenes=bool(survey.scale))}
    data["crop_px"] = side
    if survey.scale:
        data["enlarge"] = None
    if device == "cpu":
        log.error("warning: without a GPU, a step of this model takes minutes; lite and lite-x2 train on a CPU")
    precision = "bf16" if has_native_bf16(device) else "float32"
    base, weights = unpack_sd21(bundle, folder)
    return {
        "start": {"generator": str(weights)},
        "sd21": {"base": str(base)},
        "data": data,
        "loss": choose_lpips(2.0, survey),
        "loop": {"batch": 1, "accumulate": 2, "precision": precision, "sample_every": None, "keep_best": True},
    }


def unpack_sd21(bundle: Bundle, folder: Path) -> tuple[Path, Path]:
    """Write the base of an OSEDiff model, and its adapters in the published layout, unless they are there."""
    base = folder / "base"
    weights = folder / "start.pkl"
    if weights.is_file():  # it is written last
        return base, weights
    shutil.rmtree(base, ignore_errors=True)
    base.mkdir(parents=True)
    extract_base(bundle, base)
    unet = TensorFile(bundle.file("unet.safetensors"))
    conv_in = {name: unet[f"conv_in.{name}"].float() for name in ("weight", "bias")}
    adapters = [read_lora(bundle.file(f"lora.{part}.safetensors")) for part in ("unet", "vae")]
    write_official(OfficialWeights(conv_in, *adapters), weights, {})
    return base, weights
