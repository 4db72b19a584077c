"""Present a base model as a diffusers folder, also when it is a single file or part of an installed model."""

import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from math import isclose
from pathlib import Path

from safetensors.torch import save_file

from image_core.bundle import Bundle, read_bundle, verify_bundle
from image_core.bundle.description import BASE_CONV_IN
from image_core.errors import CheckpointError
from image_core.models.importers.base import WEIGHTS, check_base, read_settings, schedule
from image_core.models.importers.single_file import SD21_SETTINGS, unfold_single_file
from image_core.storage.files import link_or_copy
from image_core.storage.tensors import read_safetensors


@contextmanager
def open_base(base: Path, tokenizer: Path | None, scratch: Path) -> Iterator[Path]:
    """Yield a base in diffusers layout, converted in a temporary folder below `scratch` if necessary."""
    with tempfile.TemporaryDirectory(dir=scratch) as folder:
        if base.is_file():
            yield unfold_single_file(base, tokenizer, Path(folder) / base.stem)
        elif (base / "bundle.json").is_file():
            yield extract_base(read_bundle(base), Path(folder))
        else:
            yield base


def check_base_folder(base: Path) -> None:
    """Raise CheckpointError for an unusable diffusers folder. The other formats are checked when they are converted."""
    if base.is_dir() and not (base / "bundle.json").is_file():
        check_base(base)


def extract_base(bundle: Bundle, out: Path) -> Path:
    """Write the base of an OSEDiff bundle into the empty folder `out`, and return that. Raises CheckpointError."""
    advice = "give the folder or file of Stable Diffusion to --base"
    if not bundle.holds(BASE_CONV_IN):
        raise CheckpointError(f"{bundle.path}: this model does not hold an unchanged base; {advice}")
    verify_bundle(bundle)
    configs = {
        "unet/config.json": read_settings(bundle.file("unet.json")) | {"_class_name": "UNet2DConditionModel"},
        "vae/config.json": read_settings(bundle.file("autoencoder.json")) | {"_class_name": "AutoencoderKL"},
        "scheduler/scheduler_config.json": SD21_SETTINGS["scheduler"],
    }
    for name, settings in configs.items():
        (out / name).parent.mkdir()
        (out / name).write_text(json.dumps(settings), encoding="utf-8")
    timestep, alpha_bar = schedule(out)
    if timestep != bundle.config.timestep or not isclose(alpha_bar, bundle.config.alpha_bar, rel_tol=1e-4):
        raise CheckpointError(f"{bundle.path}: its base has a noise schedule of its own; {advice}")
    unet = read_safetensors(bundle.file("unet.safetensors")) | read_safetensors(bundle.file(BASE_CONV_IN))
    save_file(unet, out / "unet" / f"{WEIGHTS}.safetensors")
    link_or_copy(bundle.file("autoencoder.safetensors"), out / "vae" / f"{WEIGHTS}.safetensors")
    for name in bundle.config.files:
        if name.startswith(("text_encoder/", "tokenizer/")):
            link_or_copy(bundle.file(name), out / name)
    return out
