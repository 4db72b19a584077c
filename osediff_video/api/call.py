"""Complete the arguments that the public functions share, and load the model that they name."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from image_core.options.arguments import AnyPath
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import PipelineModel, Upscaler
from osediff_video.api.loading import (
    Backend,
    Model,
    adopt_module,
    choose_report,
    complete_options,
    leaves_scale_open,
    load_for_job,
)
from osediff_video.api.no_effect import (
    Reasons,
    find_switched_off,
    find_unused_by_model,
    list_changed,
    refuse_unused,
)
from osediff_video.api.presets import Arguments, apply_preset
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.presets import read_preset
from osediff_video.planning.resolve import ResolvedJob

MET_ANYWAY = {"prefilter"}
"""A model that ignores this option includes the restoration that it asks for."""


@dataclass(frozen=True)
class Call:
    """Hold the arguments of a call, with the preset applied and the scale that holds.

    changed: the options that the caller has set, each of which has to take effect. Those of a preset need not.
    is_scale_open: nothing gives a scale, so a video may get less than the model's.
    """

    model: AnyPath | Upscaler
    options: UpscaleOptions
    video: VideoOptions
    encoding: Encoding
    backend: Backend
    report: Callable[[str], None]
    changed: frozenset[str]
    is_scale_open: bool

    def refuse(self, reasons: Reasons) -> None:
        """Raise ValueError if the caller has set one of these options."""
        refuse_unused(self.changed, reasons)

    def load_model(self, factor: float, is_video: bool, **job: Any) -> Upscaler:
        """Do as `load_for_job`, which takes the further arguments. Raises ValueError for what the model ignores."""
        video = self.video if is_video else None

        def check(resolved: ResolvedJob) -> None:
            self.refuse(find_unused_by_model(resolved, self.options, video, *self.backend[1:]))

        return load_for_job(self.model, self.options, video, factor, self.backend, self.report, check=check, **job)


def prepare_call(
    given: Arguments[Model],
    scale: float | None,
    size: str | int | None,
    preset: AnyPath | None,
    backend: Backend,
    report: Callable[[str], None] | None,
    beside: object = None,
) -> Call:
    """Complete the arguments. Raises ValueError, or an OseDiffError for the preset or the model.

    beside: an image, on whose GPU a model is loaded unless the device is named.
    """
    if scale is not None and (size or given.video.size):
        raise ValueError("scale has no effect: size decides; leave one of them out")
    changed = list_changed(given.options, given.video, given.encoding) | {"precision", "engine"}
    changed -= {*list_preset_values(given), *MET_ANYWAY}
    is_open = leaves_scale_open(given.model, scale, given.options)
    tell = choose_report(given.model, report)
    backend = backend if isinstance(given.model, Upscaler | PipelineModel) else backend.beside(beside)
    model, options = adopt_module(given.model, given.options, backend, tell)
    video = given.video
    encoding = given.encoding
    if preset is not None:
        is_open = is_open and "scale" not in read_preset(Path(preset)).given
        own = Arguments(model, given.options, video, encoding)
        model, options, video, encoding = apply_preset(preset, own, scale, size)
    video = video if scale is None else replace(video, auto_size=False)
    video = video if size is None else replace(video, size=size)
    settings = complete_options(model, scale, options, video.size)
    call = Call(model, settings, video, encoding, backend, tell, changed, is_open)
    call.refuse(find_switched_off(settings, video))
    return call


def list_preset_values(given: Arguments[Model]) -> set[str]:
    """Return the options that hold the value of the preset which `read_preset` made them of."""
    if given.video.from_preset is None:
        return set()
    preset = read_preset(given.video.from_preset)
    own = vars(given.options or UpscaleOptions()) | vars(given.video) | vars(given.encoding)
    usual = vars(preset.image) | vars(preset.video) | vars(preset.encoding)
    return {name for name, value in own.items() if value == usual[name]}
