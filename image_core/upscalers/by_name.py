"""Load a model by the name that people give it, on the device and in the precision that fit it here."""

from collections.abc import Callable
from dataclasses import replace

import torch

from image_core.bundle import Bundle
from image_core.device.estimate import seconds_per_megapixel
from image_core.models import load
from image_core.models.choice import automatic_models, choose_model, compact_suits
from image_core.options import Engine, Precision, UpscaleOptions, checked
from image_core.upscaler import Upscaler


def load_upscaler(
    model: str = "auto",
    options: UpscaleOptions | None = None,
    *,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    report: Callable[[str], None] | None = None,
    any_factor: bool = False,
) -> Upscaler:
    """Load a model once, for many calls.

    model: a name, a bundle folder, or a community weights file; "auto" is sd21 where it is
        installed and has a GPU, else lite-x2 up to a factor of 3 and lite above. "auto-crisp" never takes sd21, and
        "auto-faithful" takes the faithful models.
    options: settings for each image, the scale among them.
    device: as in `upscale`.
    precision: as in `upscale`.
    engine: as in `upscale`.
    report: called with messages about the model and memory fallbacks.
    any_factor: a size will be given in place of the scale, so an automatic name reports its model at the first use.

    Returns an upscaler: `upscaler([image, ...])` upscales arrays, `upscale(source, model=upscaler)` a video.
    Raises ModelNotFoundError for a model or device that is not here, CheckpointError for damaged weights, TypeError or
    ValueError for a wrong argument.
    """
    given = checked(options, UpscaleOptions, "options")
    report = report or (lambda _: None)
    if given.compile and engine == "auto":
        engine = "torch"
    if (pair := automatic_models(str(model), device)) is None:
        return load_named(model, options, device, precision, engine, report, report)
    loaded: dict[bool, Upscaler] = {}
    unreported: dict[bool, list[str]] = {True: [], False: []}

    def automatic(settings: UpscaleOptions, factor: float, quiet: bool = False) -> Upscaler:
        """Return a copy of the model for a factor; each of the two is loaded and reported once."""
        compact = compact_suits(factor, settings, precision, engine)
        if compact not in loaded:
            name, tell = pair[1] if compact else model, unreported[compact].append if quiet else report
            loaded[compact] = load_named(name, settings, device, precision, engine, report, tell)
        while unreported[compact] and not quiet:
            report(unreported[compact].pop())
        chosen = loaded[compact].with_options(settings)
        chosen.automatic = automatic
        return chosen

    return automatic(given, 1.0 if any_factor else given.scale, quiet=any_factor)  # the compact one loads at once


def load_named(
    model: str,
    options: UpscaleOptions | None,
    device: str,
    precision: Precision,
    engine: Engine,
    report: Callable[[str], None],
    announce: Callable[[str], None],
) -> Upscaler:
    """Load one model, and announce which. options: None is the defaults at the scale that it advises."""
    choice = choose_model(model, device, precision, report, engine, bool(options and options.fast))
    bundle, place, dtype = choice.bundle, torch.device(choice.device), load.DTYPES[choice.precision]
    other, given = load.AUTOENCODER_DTYPES[choice.precision], options or UpscaleOptions(bundle.config.scale)
    if note := duration_note(bundle, place, dtype, other, bundle.chosen_tiny_decoder(given.tiny_decoder) is not None):
        report(note)
    upscaler = load.load_upscaler(
        bundle, given, device=place, dtype=dtype, autoencoder_dtype=other, report=report, engine=choice.engine
    )
    if choice.engine == "kernel" and upscaler.kernel == Upscaler.kernel:  # it could not be used, which was reported
        choice = replace(choice, engine="torch")
    announce(f"model: {choice}")
    return upscaler


def duration_note(
    bundle: Bundle,
    device: torch.device,
    dtype: torch.dtype,
    autoencoder_dtype: torch.dtype,
    tiny_decoder: bool = False,
) -> str | None:
    """Return what a large model will take on a CPU, as measured now, in a sentence; None for all others."""
    if bundle.config.autoencoder != "kl" or device.type != "cpu":
        return None
    minutes = seconds_per_megapixel(device, dtype, autoencoder_dtype, tiny_decoder) / 60
    return (
        f"note: {bundle.config.name} wants a GPU, and none is used: about {minutes:.1f} minutes for each million "
        "pixels of the output; --model lite is made for CPUs"
    )
