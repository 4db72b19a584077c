"""Load a model for a program, with the checks of the other public functions."""

from functools import wraps
from os import PathLike
from typing import Any

from image_core.options.arguments import AnyPath
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers import by_name
from image_core.upscalers.interface import PipelineModel, TorchModel, Upscaler
from osediff_video.api.call import MET_ANYWAY
from osediff_video.api.loading import complete_options
from osediff_video.api.no_effect import find_switched_off, find_unused_by_model, list_changed, refuse_unused
from osediff_video.options.video import VideoOptions
from osediff_video.planning.resolve import resolve_job


@wraps(by_name.load_upscaler, assigned=("__doc__", "__annotations__"))  # with its own path, it can be pickled
def load_upscaler(
    model: AnyPath | TorchModel | PipelineModel = "auto", options: UpscaleOptions | None = None, **named: Any
) -> Upscaler:
    """Add the model's scale and the checks to the package's own function, which also loads unused settings."""
    if not isinstance(options, UpscaleOptions):
        return by_name.load_upscaler(model, options, **named)
    changed = list_changed(options) - MET_ANYWAY
    refuse_unused(changed, find_switched_off(options, VideoOptions()))
    if isinstance(model, str | PathLike):
        options = complete_options(model, None, options)
    upscaler = by_name.load_upscaler(model, options, **named)
    job = resolve_job(upscaler, any_factor=named.get("any_factor", False), runs_here=False)
    refuse_unused(changed, find_unused_by_model(job, upscaler.options, None, "auto", "auto"))
    return upscaler
