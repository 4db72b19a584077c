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
from osediff_video.options.video import VideoOptions
from osediff_video.planning.presets import read_preset


class Arguments[Model](NamedTuple):
    model: Model
    options: UpscaleOptions | None
    video: VideoOptions
    encoding: Encoding


def apply_preset(
    name: AnyPath, given: Arguments[AnyPath | Upscaler], scale: float | None, size: str | int | None
) -> Arguments[AnyPath | Upscaler]:
    """Return the arguments with a preset's values for those that are not set. Raises PresetError.

    scale, size: the arguments, which rule out the preset's size. A loaded model keeps its scale.
    """
    preset = read_preset(Path(name))
    model = preset.model if given.model == "auto" else given.model
    own = given.options or UpscaleOptions()
    has_scale = scale is not None or not has_default_scale(own)

    is_sized = has_scale or size is not None or given.video.size is not None
    video = override(replace(preset.video, size=None, auto_size=False) if is_sized else preset.video, given.video)
    has_crf = given.encoding.crf is not None
    encoding = override(replace(preset.encoding, bitrate=None) if has_crf else preset.encoding, given.encoding)

    if isinstance(model, Upscaler):
        image = override(override(preset.image, model.options), own)
        return Arguments(model.with_changes(replace(image, scale=model.options.scale)), None, video, encoding)
    image = override(preset.image, own)
    if not has_scale and "scale" not in preset.given and (size or video.size) is None:
        image = replace(image, scale=advised_scale(str(model)))
    return Arguments(model, image, video, encoding)
