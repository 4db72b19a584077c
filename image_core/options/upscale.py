"""Define settings for upscaling images. Standard library only, so that `--help` is instant."""

# ruff: noqa: RUF009 - `option` returns a field

import math
from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from typing import Any, ClassVar, Literal, get_args

from image_core.options import needs
from image_core.options.arguments import AnyPath, Converted, check_argument
from image_core.options.controls import Control, given_controls
from image_core.options.given import RemembersArguments
from image_core.options.spec import LOADING, MODEL, RESTORATION, SIZE, check_options, documented, option, specs_of

ColorFix = Literal["auto", "adain", "wavelet", "none"]
PromptMode = Literal["auto", "tags", "tags+text", "fixed", "none"]
Precision = Literal["auto", "fp32", "fp16", "bf16", "mixed"]
Engine = Literal["auto", "torch", "kernel", "vulkan", "onnxruntime"]

PRECISIONS: tuple[str, ...] = get_args(Precision)
ENGINES: tuple[str, ...] = get_args(Engine)

OWN_DECODER = "own"
"""Stable Diffusion's decoder, also where a model names a tiny one."""

INT8_FILE = "int8.json"
"""In bundles up to 0.4.0, the ranges for OpenVINO; no longer read."""

MIN_SCALE, MAX_SCALE = 1.0, 8.0
MAX_DRAWS = 256
MAX_STRENGTH = 2.0
NO_STRENGTH = {"strength": 0}
TAGGING = ("tags", "tags+text")


def control(name: str, help: str) -> Control:
    """Return the field of a restoration control; releases without it removed nothing."""
    return option(
        "auto", help=help, range=(0, 1), group=RESTORATION, short_help=True, per_scene=True, before=0.0,
        needs=(needs.need_control(name),),
    )  # fmt: skip


@documented
@dataclass(frozen=True)
class UpscaleOptions(RemembersArguments):
    """Hold settings for upscaling one image. Raises ValueError for a value out of range.

    A `scale` that is not set stands for the model's own, such as 2 for lite-x2.
    """

    for_images: ClassVar[bool] = True

    # fmt: off
    scale: float = option(
        4.0, help="Upscale factor.", unset="the model's, 4 for auto; less if a video would be too large to play",
        range=(MIN_SCALE, MAX_SCALE),
        group=SIZE, short_help=True,
    )
    prompt: str | None = option(
        None, help="Description of the content, for models that take a text prompt.", unset="the model's own",
        group=MODEL, web=False, per_scene=True, ignored_if=NO_STRENGTH, needs=(needs.LATENT, needs.PROMPT),
    )
    color_fix: ColorFix = option(
        "auto", help="Colour correction towards the input: adain matches the statistics of the whole frame, wavelet "
        "its low frequencies; auto is the model's recommendation.",
        label="Colour correction", group=RESTORATION, rare=True, per_scene=True, needs=(needs.NETWORK,),
    )
    negative_prompt: str | None = option(
        None, help="Text that --guidance steers away from.", unset="empty",
        group=MODEL, rare=True, web=False, per_scene=True, ignored_if=NO_STRENGTH,
        needs=(needs.LATENT, needs.GUIDANCE, needs.PROMPT),
    )
    guidance: float = option(
        1.0, help="Classifier-free guidance scale: how closely a model that takes a prompt follows it. Above 1 the "
        "UNet runs twice.", range=(1, 20),
        group=RESTORATION, rare=True, web=False, per_scene=True, ignored_if=NO_STRENGTH,
        needs=(needs.LATENT, needs.GUIDANCE),
    )
    strength: Control = option(
        "auto", help="Amount of restoration; 0 is a plain resize. With best, sd21 and pisa-sr, the amount of added "
        "detail. auto is 1, or less for soft live-action video with lite. Only pisa-sr takes more than 1.",
        range=(0, MAX_STRENGTH),
        group=RESTORATION, short_help=True, per_scene=True, needs=(needs.STRENGTH, needs.NETWORK),
    )
    adaptive: bool = option(
        False, help="Lower the strength automatically in areas that are already sharp and clean.",
        label="Adaptive strength", group=RESTORATION, rare=True, per_scene=True, ignored_if=NO_STRENGTH,
        needs=(needs.NETWORK,),
    )
    lora_scale: float = option(
        1.0, help="Weight of unmerged LoRA adapters; 1 is as trained. The bundled models have none; use --strength.",
        range=(0, 2), group=RESTORATION, rare=True, web=False, needs=(needs.LATENT, needs.ADAPTERS),
    )
    keep_tones: bool = option(
        False, help="Keep the mean brightness and colour of every 16x16 block exactly; stricter than --color-fix.",
        group=RESTORATION, rare=True, per_scene=True, needs=(needs.NETWORK,),
    )
    batch: int | None = option(
        None, help="Frames per model call; with seedvr2, the length of a clip.",
        unset="as many as fit in memory; 1 on a CPU", range=(1, math.inf),
        group=LOADING, rare=True, web=False, recorded=False, needs=(needs.NETWORK,),
    )
    tile_px: int | None = option(
        None, help="Tile size in output pixels, a multiple of 8; smaller tiles need less RAM or VRAM. With sd21, a "
        "larger frame is computed in strips where memory allows.",
        unset="no tiling if the frame fits", flag="--tile", group=LOADING, rare=True, web=False,
        needs=(needs.NETWORK,),
    )
    tile_overlap_px: int = option(
        64, help="Pixels that neighbouring tiles share, a multiple of 8.",
        group=LOADING, rare=True, web=False, commands=(),
    )
    compile: bool | None = option(
        None, help="Speed up the torch backend with torch.compile. Takes about a minute for each new resolution, "
        "then is cached; needs a C++ compiler, on CUDA triton. Where it fails, the model runs as it is.",
        unset="only for long jobs of sd21 and pisa-sr on CUDA", before=False,
        group=LOADING, rare=True, web=False, needs=(needs.LATENT.when(True),),
    )
    fast: bool = option(
        False, help="Skip the UNet: lite looks softer and is hardly faster. For speed, use "
        "--model fast.", group=LOADING, rare=True, web=False, commands=(),
        needs=(needs.LATENT, needs.WITHOUT_UNET),
    )
    tiny_decoder: str | None = option(
        None, help="Folder of an AutoencoderTiny (such as TAESD) that replaces sd21's decoder: half the work, less "
        "detail. own selects the full decoder where the model names a tiny one.",
        metavar="FOLDER|own", group=LOADING, rare=True, web=False, recorded=False,  # with the model
        needs=(needs.LATENT, needs.TINY_DECODER),
    )
    prompt_mode: PromptMode = option(
        "auto", help="Source of the prompt: tags adds automatic tags to --prompt, tags+text also adds text found in "
        "the image (extra ocr), fixed is --prompt alone, auto is tags if the model has a tagger.",
        group=MODEL, rare=True, web=False, ignored_if=NO_STRENGTH,
        needs=(needs.LATENT.when(*TAGGING), needs.TAGGER.when(*TAGGING), needs.TEXT),
    )
    denoise: Control = control(
        "denoise", "Noise to remove; 0 keeps film grain, auto estimates the amount from the source. "
        "With lite-x2-fast and the faithful models, auto is 0."
    )
    deblur: Control = control("deblur", "Blur to remove.")
    dehalo: Control = control("dehalo", "Sharpening halos to remove.")
    deblock: Control = control("deblock", "Blocks and ringing to remove.")
    prefilter: Converted[str | None, AnyPath] = option(
        None, help="A model that runs before --model. lite-x2 restores the source, takes --denoise and the other "
        "controls, and leaves only fine detail to --model. The result of an x1 model replaces the source.",
        metavar="NAME|FILE", group=MODEL, recorded=False,  # with the model
        needs=(needs.PREFILTER, needs.NO_RESTORATION),
    )
    keep_grid: bool = option(
        False, help="Take a community model's raw output, with the faint dot grid that many draw on skin and sky.",
        group=MODEL, rare=True, web=False, needs=(needs.GRID,),
    )
    fidelity: float = option(
        1.0, help="With pisa-sr only, how strongly noise, blur and blocks are removed; --strength adds detail on top. "
        "If the two differ, the UNet runs twice. Unrelated to the fidelity guard.",
        range=(0, 2), group=RESTORATION, rare=True, per_scene=True, needs=(needs.FIDELITY,),
    )
    restore_color: float = option(
        0.0, help="Undo faded colour, a colour cast and raised blacks, at a strength of up to 1. Pictures that do not "
        "look faded stay as they are.", range=(0, 1), bare=1.0, metavar="STRENGTH",
        label="Restore faded colour", group=RESTORATION, rare=True, per_scene=True,
        stage="restore colour", uses_cuts=True,
    )
    faces: Converted[str | None, bool] = option(
        None, help="Restore faces after upscaling, which can change a likeness. Needs `models pull faces`. auto is "
        "RestoreFormer; sd21-face or a face model's file work too.", unset="off", bare="auto", metavar="MODEL",
        choices=("auto", "sd21-face", "none"), label="Restore faces", group=RESTORATION, rare=True,
        stage="restore faces", uses_cuts=True,
    )
    face_strength: float = option(
        1.0, help="Amount of --faces.", range=(0, 1),
        group=RESTORATION, rare=True, per_scene=True, ignored_if={"faces": None},
    )
    force_color: bool = option(
        False, help="Apply --restore-color also to pictures that do not look faded, such as sepia or lamplight.",
        label="Force colour restoration", group=RESTORATION, rare=True, per_scene=True, ignored_if={"restore_color": 0},
    )
    brightness: Control = option(
        0.0, help="Brighten or darken the source, in stops: 1 doubles the light. Black and white stay. auto lifts "
        "what is dark, and follows the light of a video.", range=(-3, 3), per_scene=True,
        stage="correct the brightness", uses_cuts=True,
    )
    white_balance: Control = option(
        0.0, help="Make the source cooler or warmer, in stops of red against blue: about -1 takes the yellow out of "
        "lamplight. auto removes a colour cast, also a green or magenta one.", range=(-3, 3), per_scene=True,
        stage="correct the white balance", uses_cuts=True,
    )
    tint: float | None = option(
        None, help="Make the source greener or more magenta, in stops: about 0.5 takes the green out of fluorescent "
        "light.", unset="0, or what --white-balance auto finds", range=(-2, 2), per_scene=True,
        stage="correct the tint",
    )
    saturation: float = option(
        1.0, help="Multiply the saturation of the source; 0 is black and white.", range=(0, 3), per_scene=True,
        stage="change the saturation",
    )
    # fmt: on

    def __post_init__(self) -> None:
        check_options(self)
        if self.prompt_mode == "none" and self.prompt:
            raise ValueError(f"prompt_mode none uses no prompt, but {self.prompt!r} was given; leave one of them out")
        if self.negative_prompt is not None and self.guidance == 1:
            raise ValueError("a negative prompt does nothing at guidance 1; give a guidance above 1, such as 2")
        if self.fast and (self.base_strength != 1 or self.adaptive or self.guidance != 1):
            raise ValueError(
                "fast skips the UNet, which strength, adaptive and guidance control; leave fast or them out"
            )
        if self.tile_overlap_px < 8 or self.tile_overlap_px % 8:
            raise ValueError(f"tile_overlap_px must be a positive multiple of 8, got {self.tile_overlap_px}")
        if self.tile_px is not None and (self.tile_px % 8 or self.tile_px < 2 * self.tile_overlap_px):
            raise ValueError(
                f"tile_px must be a multiple of 8 and at least twice the overlap ({self.tile_overlap_px}), "
                f"got {self.tile_px}"
            )

    @property
    def base_strength(self) -> float:
        """Return the strength as a number: 1 for auto, which only the video of a cascade lowers later."""
        return 1.0 if self.strength == "auto" else self.strength

    @property
    def corrects_picture(self) -> bool:
        """Return whether `brightness`, `white_balance`, `tint` or `saturation` is set."""
        return bool(self.brightness or self.white_balance or self.tint) or self.saturation != 1

    @property
    def measures_light(self) -> bool:
        """Return whether `brightness` or `white_balance` is auto."""
        return "auto" in (self.brightness, self.white_balance)

    @property
    def runs_unet(self) -> bool:
        """Return whether anything of what the UNet computes is used."""
        return not self.fast and self.base_strength > 0


@dataclass(frozen=True)
class Draws:
    """Define draws of results that are equally possible, for a map of uncertainty. seed: the same draws every time."""

    count: int = 8
    seed: int = 0

    def __post_init__(self) -> None:
        check_range("draws", self.count, 2, MAX_DRAWS)
        check_range("seed", self.seed, 0, 2**63 - 1)


@dataclass(frozen=True)
class AsPublished:
    """Ask for an image as the authors' test code makes it, to compare with their paper.

    seed: seed for sampling the encoder's posterior; the published code is unseeded.
    process_px: short side of the output that smaller images are upscaled to, 64 to 4096.
    """

    seed: int = 0
    process_px: int = 512

    def __post_init__(self) -> None:
        check_range("seed", self.seed, 0, 2**63 - 1)
        check_range("process_px", self.process_px, 64, 4096)

    def check(self, options: UpscaleOptions) -> None:
        """Refuse settings that the authors' code does not have. Raises ValueError."""
        if options.scale != round(options.scale):
            raise ValueError(f"as_published needs a whole scale, as the published code has, got {options.scale:g}")
        if options.prompt_mode not in ("auto", "tags"):
            raise ValueError(
                f"as_published describes every image by tags alone, got prompt_mode {options.prompt_mode}; leave it out"
            )
        for field in fields(UpscaleOptions):
            value = getattr(options, field.name)
            is_default = options.base_strength == 1 if field.name == "strength" else value == field.default
            if field.name not in PUBLISHED_SETTINGS and not is_default:
                raise ValueError(
                    f"as_published goes without {field.name}, as the published code does, got {value}; leave it out"
                )


PUBLISHED_SETTINGS = ("scale", "prompt", "prompt_mode", "color_fix")
"""What the authors' test code can be told."""


def diffusion_settings(options: UpscaleOptions) -> list[str]:
    """Return the flags of the settings that are given and that only a one-step model has."""
    specs = (spec for spec in specs_of(UpscaleOptions) if spec.diffusion)
    return [spec.flag for spec in specs if spec.list_needs(getattr(options, spec.name))]


def list_latent_flags(options: object) -> list[str]:
    """Return the flags of those values of a dataclass of options that only a model with a latent takes."""
    owner: type = type(options)
    values = ((spec, getattr(options, spec.name)) for spec in specs_of(owner))
    return [spec.flag for spec, value in values if any(need.is_latent for need in spec.list_needs(value))]


def with_defaults(options: UpscaleOptions, defaults: Mapping[str, float] | None) -> UpscaleOptions:
    """Return the options with a model's own numbers for the controls that are at auto."""
    numbers: dict[str, Any] = {**(defaults or {}), **given_controls(options)}
    return replace(options, **numbers) if defaults else options


def check_range(name: str, value: float, least: float, most: float) -> None:
    """Check that a number lies within its range. Raises ValueError for what is not a number from `least` to `most`."""
    check_argument(name, value, float)
    if not (math.isfinite(value) and least <= value <= most):
        raise ValueError(f"{name} must be from {least:g} to {most:g}, got {value:g}")
