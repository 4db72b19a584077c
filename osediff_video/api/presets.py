"""Apply a preset to the arguments of a public function, as `--preset-file` does to the command's options."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from image_core.models.catalogue import advised_scale
from image_core.options.arguments import AnyPath
from image_core.options.changes import has_default_scale, override
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Upscaler
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import AUTO_CROP, AUTO_SHIFT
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


def apply_preset_in_memory(name: AnyPath, given: Arguments, scale: float | None) -> Arguments:
    """Do as `apply_preset` for frames or an image, without the preset's settings that have to look through a file."""
    applied = apply_preset(name, given, scale)
    video = applied.video
    crop = given.video.crop if video.crop == AUTO_CROP else video.crop
    shift = given.video.chroma_shift if video.chroma_shift == AUTO_SHIFT else video.chroma_shift
    video = replace(
        video, size=video.effective_size, deinterlace=given.video.deinterlace, crop=crop, chroma_shift=shift
    )
    return applied._replace(video=video)
