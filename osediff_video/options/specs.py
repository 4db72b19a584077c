"""List the options of model, video and encoder together. Imports only the standard library."""

from typing import Literal, get_args

from image_core.options.spec import OptionSpec, specs_of
from image_core.options.upscale import UpscaleOptions
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions

Layout = Literal["side", "split", "wipe"]
LAYOUTS: tuple[str, ...] = get_args(Layout)


def option_specs() -> tuple[OptionSpec, ...]:
    """Return the options of `UpscaleOptions`, `VideoOptions` and `Encoding`, in the order of their fields."""
    return specs_of(UpscaleOptions) + specs_of(VideoOptions) + specs_of(Encoding)


STAGE_OPTIONS = [spec for spec in specs_of(VideoOptions) + specs_of(UpscaleOptions) if spec.stage]


def list_stage_options(*settings: UpscaleOptions | VideoOptions) -> list[OptionSpec]:
    """Return the options that turn on a stage in these settings."""
    values = {name: value for one in settings for name, value in vars(one).items()}
    changed = (spec for spec in STAGE_OPTIONS if values.get(spec.name, spec.default) != spec.default)
    return [spec for spec in changed if values[spec.name] or spec.default]  # 0 is off, unless the default is more


def list_scene_options(*settings: UpscaleOptions | VideoOptions) -> list[OptionSpec]:
    """Return those of them whose stage has to know the scene changes."""
    values = {name: value for one in settings for name, value in vars(one).items()}
    fixed = {spec.name for spec in STAGE_OPTIONS if spec.auto and isinstance(values.get(spec.name), int | float)}
    return [spec for spec in list_stage_options(*settings) if spec.uses_cuts and spec.name not in fixed]
