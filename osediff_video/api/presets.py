"""Apply a preset to the arguments of `upscale`, as `--preset-file` does to the command's options."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from image_core.models.catalogue import advised_scale
from image_core.options.arguments import AnyPath
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Upscaler
from osediff_video.api.loading import has_default_scale
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.presets import read_preset


class Arguments(NamedTuple):
    model: AnyPath | Upscaler
    options: UpscaleOptions | None
    video: VideoOptions
    encoding: Encoding


def apply_preset(name: AnyPath, given: Arguments, scale: float | None) -> Arguments:
    """Return the arguments with a preset's values where they are at their defaults. Raises PresetError.

    scale: the argument, which rules out the preset's size. A loaded model keeps its scale.
    """
    preset = read_preset(Path(name))
    model = preset.model if given.model == "auto" else given.model
    own = model.options if isinstance(model, Upscaler) else given.options or UpscaleOptions()
    has_scale = scale is not None or (given.options is not None and not has_default_scale(own))

    is_sized = has_scale or given.video.size is not None
    video = override(replace(preset.video, size=None, auto_size=False) if is_sized else preset.video, given.video)
    has_crf = given.encoding.crf is not None
    encoding = override(replace(preset.encoding, bitrate=None) if has_crf else preset.encoding, given.encoding)

    image = override(preset.image, own)
    if has_scale or isinstance(model, Upscaler):
        image = replace(image, scale=own.scale)
    elif "scale" not in preset.given and video.size is None:
        image = replace(image, scale=advised_scale(str(model)))
    if isinstance(model, Upscaler):
        return Arguments(model.with_options(image), given.options, video, encoding)
    return Arguments(model, image, video, encoding)


def override[Options: (UpscaleOptions, VideoOptions, Encoding)](base: Options, own: Options) -> Options:
    """Return `base` with the fields of `own` that are not at their default."""
    default = vars(type(own)())
    return replace(base, **{name: value for name, value in vars(own).items() if value != default[name]})
