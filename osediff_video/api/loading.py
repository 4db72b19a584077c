"""Complete the arguments of a public function, check its job, and load its model."""

import logging
from collections.abc import Callable
from dataclasses import replace
from functools import wraps
from os import PathLike
from pathlib import Path
from typing import Any, NamedTuple

from image_core.arrays.placement import get_device
from image_core.models.catalogue import advised_scale
from image_core.options.arguments import AnyPath
from image_core.options.changes import has_default_scale
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import PipelineModel, TorchModel, Upscaler
from osediff_video.job.log import log_reports
from osediff_video.options.video import VideoOptions
from osediff_video.planning.resolve import resolve_job

Model = AnyPath | Upscaler | TorchModel | PipelineModel


class Backend(NamedTuple):
    device: str = "auto"
    precision: Precision = "auto"
    engine: Engine = "auto"

    def beside(self, image: object) -> Backend:
        """Return the backend with the GPU of a tensor in place of "auto"."""
        device = get_device(image)
        is_open = self.device == "auto" and self.engine in ("auto", "torch")
        return self._replace(device=str(device)) if is_open and device and device.type != "cpu" else self


def as_path(value: object, name: str) -> Path:
    """Return a str or path as a Path. Raises TypeError."""
    if isinstance(value, str) and value:
        return Path(value)
    if isinstance(value, PathLike):
        return Path(value)
    raise TypeError(f"{name}: expected a str or a path, got {value!r} of type {type(value).__name__}")


def adopt_module(
    model: Model, options: UpscaleOptions | None, backend: Backend, report: Callable[[str], None] | None
) -> tuple[AnyPath | Upscaler, UpscaleOptions | None]:
    """Return a module, a pipeline or a loaded model as an upscaler that holds the options, and a name as it is."""
    if isinstance(model, TorchModel | PipelineModel):
        return load_upscaler(model, options, report=report, **backend._asdict()), None
    if isinstance(model, Upscaler):
        own = model if report is None or report == model.report else model.with_callbacks(report)
        return own if options is None else own.with_changes(options), None
    return model, options


def choose_report(model: Model, report: Callable[[str], None] | None) -> Callable[[str], None]:
    """Return what gets the messages of a call: the log, and its own function or else that of a loaded model."""
    if report is None and isinstance(model, Upscaler) and model.has_user_code:
        return model.report  # another would need a copy of the model, which may count on its own state
    return log_reports(report or (model.report if isinstance(model, Upscaler) else None))


def complete_options(model: AnyPath | Upscaler, scale: float | None, options: UpscaleOptions | None) -> UpscaleOptions:
    """Return the options with the scale that holds. model, options: as `adopt_module` returns them."""
    if isinstance(model, Upscaler):
        return model.options if scale is None else replace(model.options, scale=float(scale))
    given = options or UpscaleOptions()
    if scale is None:
        return given if options is not None else replace(given, scale=advised_scale(str(model)))
    return replace(given, scale=float(scale))


def leaves_scale_open(model: Model, scale: float | None, options: UpscaleOptions | None) -> bool:
    """Return whether no argument gives a scale. A loaded model has its own."""
    return scale is None and not isinstance(model, Upscaler) and (options is None or has_default_scale(options))


def note_default_scale(model: Model, options: UpscaleOptions | None, report: Callable[[str], None] | None) -> None:
    """Report where the default scale of `options` overrides the model's. Without `report`, the note is logged."""
    if options is None or isinstance(model, Upscaler | TorchModel | PipelineModel) or not has_default_scale(options):
        return
    if (advised := advised_scale(str(model))) != options.scale:
        tell = report or logging.getLogger("osediff_video").warning
        tell(
            f"note: {model} is an x{advised:g} model, but UpscaleOptions sets the scale to {options.scale:g} by "
            f"default; pass UpscaleOptions(scale={advised:g}) for the model's own"
        )


@wraps(load_upscaler, assigned=("__name__", "__doc__", "__annotations__"))  # with its own path, it can be pickled
def load_with_note(
    model: AnyPath | TorchModel | PipelineModel = "auto", options: UpscaleOptions | None = None, **named: Any
) -> Upscaler:
    """Add the note to the public `load_upscaler` only: the package also loads models with an unused scale."""
    upscaler = load_upscaler(model, options, **named)
    if not named.get("any_factor"):
        note_default_scale(model, options, named.get("report"))
    return upscaler


def load_for_job(
    model: AnyPath | Upscaler,
    settings: UpscaleOptions,
    video: VideoOptions | None,
    factor: float | None,
    backend: Backend,
    report: Callable[[str], None] | None,
    any_factor: bool = False,
    as_published: bool = False,
    source: Path | None = None,
    target: Path | None = None,
) -> Upscaler:
    """Check a job, then load its model. The arguments and errors are those of `resolve_job` and `load_upscaler`."""
    if isinstance(model, Upscaler):
        model = model if settings == model.options else model.with_options(settings)
        report = report or model.report
    arguments: dict[str, Any] = backend._asdict() | {"any_factor": any_factor or bool(video and video.effective_size)}
    job = resolve_job(
        model, settings, video, factor=factor, as_published=as_published, source=source, target=target, **arguments
    )
    job.accept(report)
    return model if isinstance(model, Upscaler) else load_upscaler(model, settings, report=report, **arguments)
