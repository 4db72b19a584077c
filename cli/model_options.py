"""Define the options that choose and steer a model, and build an upscaler from them.

Shared by every command that runs one.
"""

from dataclasses import fields
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.flags import flag, flags
from cli.help import LOADING, MODEL, option, together
from cli.presets import preset_option, without_flag
from cli.verbosity import create_reporter
from image_core.options.spec import specs_of
from image_core.options.upscale import ENGINES, PRECISIONS, UpscaleOptions
from osediff_video.options.video import VideoOptions

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

size_options = together([preset_option, flag("scale"), flag("size")])

device_options = together([
    option(MODEL, "--device", default="auto", show_default=True, help="Hardware: cpu, cuda, cuda:1, mps or xpu."),
    option(
        MODEL, "--precision", type=click.Choice(PRECISIONS), default="auto", show_default=True,
        help="Arithmetic precision. auto is fp16 on a GPU that is fast at it, int16 or bf16 where the device and the "
        "model suit it, else fp32; mixed runs the autoencoder in bf16 and the UNet in fp32.",
    ),
    option(
        LOADING, "--engine", type=click.Choice(ENGINES), default="auto", show_default=True,
        help="Backend that runs the model. torch runs on --device, the built-in kernel on the CPU, and vulkan on any "
        "GPU with a Vulkan driver; they agree within about one 8-bit code value. onnxruntime runs ONNX files. "
        "auto is torch on a GPU that torch supports. Otherwise it is what bench --tune found fastest, else vulkan on "
        "a GPU that is discrete or was timed faster, else kernel or torch.",
    ),
])  # fmt: skip

choice_options = together([
    option(
        MODEL, "--model", default="auto", show_default=True, metavar="NAME|FOLDER|FILE",
        help="Model: fast, standard, best or sd21 (OSEDiff); see `models list`. auto is standard, but best "
        "for images once installed; none only resizes. A file may be .safetensors, .pth or .onnx.",
    ),
    device_options,
])  # fmt: skip

model_options = together([choice_options, flags(spec for spec in specs_of(UpscaleOptions) if spec.name != "scale")])


def image_options(values: dict[str, Any]) -> UpscaleOptions:
    """Take out of `values` what `size_options` and `model_options` added to it.

    Without --scale and --size the model says its own. Raises UsageError.
    """
    if "scale" in values and values["scale"] is None:
        values["scale"] = UpscaleOptions.scale if values.get("size") else own_scale(values.get("model", "auto"))
    try:
        names = [field.name for field in fields(UpscaleOptions) if field.name in values]
        return UpscaleOptions(**{name: values.pop(name) for name in names}, **without_flag(UpscaleOptions))
    except ValueError as error:
        raise click.UsageError(str(error)) from error


def own_scale(model: str) -> float:
    """Return the scale that a model advises; the usual one for a model that cannot be read, which loading will say."""
    from image_core.errors import OseDiffError
    from image_core.models.catalogue import advised_scale

    try:
        return advised_scale(model)
    except OseDiffError:
        return UpscaleOptions.scale


def build_upscaler(
    options: UpscaleOptions,
    video: VideoOptions,
    source: Path,
    /,
    *,
    model: str,
    device: str,
    precision: Any,
    engine: Any,
) -> "Upscaler":
    """Check a job, and load its model so that it reports on standard error. Raises OseDiffError."""
    from image_core.device.own_process import setting_up

    with setting_up():
        from osediff_video.api.loading import Backend, load_for_job

        backend = Backend(device, precision, engine)
        report = cache(create_reporter())
        return load_for_job(model, options, video, None, backend, report, source=source)
