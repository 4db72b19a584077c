"""Define the options that choose and steer a model, and build an upscaler from them.

Shared by every command that runs one.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import fields
from typing import TYPE_CHECKING, Any

import click

from cli.help import LOADING, MODEL, RESTORATION, SIZE, UNCERTAINTY, option, together
from cli.presets import preset_option, yield_to_scale
from cli.printing import say
from image_core.controls import Control
from image_core.options import (
    COLOR_FIXES,
    ENGINES,
    MAX_DRAWS,
    MAX_SCALE,
    MIN_SCALE,
    PRECISIONS,
    PROMPT_MODES,
    Draws,
    UpscaleOptions,
)

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

DEFAULT = UpscaleOptions()

size_options = together([
    preset_option,
    option(
        SIZE, "--scale", type=click.FloatRange(MIN_SCALE, MAX_SCALE),
        help="Upscale factor.  [default: 4; for sd21-face 1]",
    ),
    option(
        SIZE, "--size", metavar="SIZE", callback=yield_to_scale,
        help="Output resolution, instead of --scale: auto (SD and 720p to 1080p, 1080p to 4K), 1080p, 4k, "
        "WIDTHxHEIGHT, or the short side in pixels.",
    ),
])  # fmt: skip

choice_options = together([
    option(
        MODEL, "--model", default="auto", show_default=True, metavar="NAME|FOLDER|FILE",
        help="Model name (see `models list`), model folder, or file (.safetensors, .pth, .onnx).",
    ),
    option(MODEL, "--device", default="auto", show_default=True, help="Hardware to run on: cpu, cuda, cuda:1 or mps."),
    option(
        MODEL, "--precision", type=click.Choice(PRECISIONS), default="auto", show_default=True,
        help="Arithmetic precision. auto is fp16 on a GPU that is fast at it, int16 or bf16 where the CPU and the "
        "model support it, else fp32; mixed runs the autoencoder in bf16 and the UNet in fp32.",
    ),
    option(
        LOADING, "--engine", type=click.Choice(ENGINES), default="auto", show_default=True,
        help="Backend that runs the model when --device is the CPU: kernel is built in, vulkan uses any GPU, "
        "and both match torch within one 8-bit code value; onnxruntime runs ONNX files; the openvino names mean "
        "kernel. auto is what bench --tune found fastest, else vulkan, kernel or torch.",
    ),
])  # fmt: skip

fast_option = option(
    LOADING, "--fast/--no-fast",
    help="Skip the UNet, as --strength 0 does: lite looks softer and is hardly faster. For speed, use --model "
    "lite-x2 or lite-x2-fast.",
)  # fmt: skip


class ControlValue(click.ParamType):
    """Parse `auto` or a number from 0 to 1."""

    name = "auto|0..1"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Control:
        if str(value).lower() == "auto":
            return "auto"
        with suppress(ValueError):
            if 0 <= (number := float(value)) <= 1:
                return number
        return self.fail(f"expected auto or a number from 0 to 1, such as 0.4, got {value!r}", param, ctx)


CONTROL_HELP = {
    "denoise": "Amount of noise to remove; 0 keeps film grain. auto estimates it from the source, like the next three.",
    "deblur": "Amount of blur to remove.",
    "dehalo": "Amount of halos to remove, which earlier sharpening left along edges.",
    "deblock": "Amount of blocks and ringing to remove, which compression left.",
}

control_options = together([
    option(RESTORATION, f"--{name}", type=ControlValue(), metavar="auto|0..1", default="auto", show_default=True,
           help=text)
    for name, text in CONTROL_HELP.items()
])  # fmt: skip

model_options = together([
    choice_options,
    option(
        MODEL, "--prefilter", metavar="NAME|FILE",
        help="An x1 model, such as a denoiser or deblocker, that runs before --model.",
    ),
    option(MODEL, "--prompt", help="Description of the content, for models that take a text prompt."),
    option(
        MODEL, "--prompt-mode", type=click.Choice(PROMPT_MODES), default=DEFAULT.prompt_mode, show_default=True,
        help="Source of the prompt: tags adds automatic tags to --prompt, tags+text also adds text found in the "
        "image, fixed is --prompt alone, auto is tags if the model has a tagger.",
    ),
    option(MODEL, "--negative-prompt", help="Text that --guidance steers away from.  [default: empty]"),
    control_options,
    option(
        RESTORATION, "--strength", type=float, default=DEFAULT.strength, show_default=True,
        help="Amount of restoration, from 0 (least) to 1 (full).",
    ),
    option(
        RESTORATION, "--adaptive/--no-adaptive",
        help="Lower the strength automatically in areas that are already sharp and clean.",
    ),
    option(
        RESTORATION, "--guidance", type=float, default=DEFAULT.guidance, show_default=True,
        help="Classifier-free guidance scale, 1 to 20: how closely a model that takes a prompt follows it. Above 1 "
        "the UNet runs twice.",
    ),
    option(
        RESTORATION, "--lora-scale", type=float, default=DEFAULT.lora_scale, show_default=True,
        help="Weight of unmerged LoRA adapters, 0 to 2. The bundled models have none; use --strength.",
    ),
    option(
        RESTORATION, "--color-fix", type=click.Choice(COLOR_FIXES), default=DEFAULT.color_fix, show_default=True,
        help="Colour correction towards the input: adain matches the statistics of the whole frame, wavelet its low "
        "frequencies; auto is the model's recommendation.",
    ),
    option(
        RESTORATION, "--keep-tones/--no-keep-tones",
        help="Keep the mean brightness and colour of every 16x16 block exactly; stricter than --color-fix.",
    ),
    option(
        LOADING, "--compile/--no-compile",
        help="Speed up the torch backend with torch.compile. Takes about a minute for each new resolution, then is "
        "cached; needs a C++ compiler, on CUDA triton.",
    ),
    fast_option,
    option(
        LOADING, "--tiny-decoder", metavar="FOLDER|own",
        help="Folder of an AutoencoderTiny (such as TAESD) that replaces sd21's decoder: half the work, less detail. "
        "own selects the full decoder where the model names a tiny one.",
    ),
    option(
        LOADING, "--batch", type=click.IntRange(1),
        help="Frames per model call.  [default: as many as fit in memory; 1 on a CPU]",
    ),
    option(
        LOADING, "--tile", "tile_px", type=click.IntRange(128),
        help="Tile size in output pixels, 128 or more; smaller tiles need less RAM or VRAM.  [default: no tiling if "
        "the frame fits]",
    ),
])  # fmt: skip

draws_option = option(
    UNCERTAINTY, "--draws", type=click.IntRange(2, MAX_DRAWS), default=Draws.count, show_default=True,
    help="Results that --uncertainty compares; the model runs once more for each.",
)  # fmt: skip


def seed_option(group: str, users: str) -> Any:
    """Return the option of a random seed. users: the options that draw by it."""
    return option(
        group, "--seed", type=click.IntRange(0), default=Draws.seed, show_default=True, help=f"Random seed for {users}."
    )


drawing_options = together([draws_option, seed_option(UNCERTAINTY, "--draws")])


def image_options(values: dict[str, Any], model: str = "auto") -> UpscaleOptions:
    """Take out of `values` what `size_options` and `model_options` added to it.

    model: where it is no part of `values`. Without --scale and --size the model says its own. Raises UsageError.
    """
    if "scale" in values and values["scale"] is None:
        values["scale"] = UpscaleOptions.scale if values.get("size") else own_scale(values.get("model", model))
    try:
        names = [field.name for field in fields(UpscaleOptions) if field.name in values]
        return UpscaleOptions(**{name: values.pop(name) for name in names})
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


def say_model(sentence: str) -> None:
    """Print what loading reports; of the model its name and backend, without the summary that `models show` has."""
    say(sentence.partition(". ")[0] if sentence.startswith("model: ") else sentence)


def say_backend(sentence: str) -> None:
    """Print as `say_model`, for commands that name the model later: only a GPU or an optional backend gets a line."""
    if not (sentence.startswith("model: ") and " on cpu" in sentence and " through " not in sentence):
        say_model(sentence)


def build_upscaler(
    options: UpscaleOptions,
    report: Callable[[str], None] = say_model,
    size: str | None = None,
    /,
    *,
    model: str,
    device: str,
    precision: Any,
    engine: Any,
) -> "Upscaler":
    """Load the model and say on standard error which one runs, and where. Raises OseDiffError."""
    from image_core.device.own_process import setting_up

    with setting_up():
        from osediff_video.api import load_upscaler

        return load_upscaler(
            model, options, device=device, precision=precision, report=report, engine=engine, any_factor=bool(size)
        )
