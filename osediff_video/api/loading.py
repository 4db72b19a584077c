"""Complete the arguments of a public function, check its job, and load its model."""

from collections.abc import Callable
from dataclasses import replace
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
from osediff_video.planning.resolve import ResolvedJob, resolve_job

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
        model.refuse_other_backend(*backend)
        own = model if report is None or report == model.report else model.with_callbacks(report)
        return own if options is None else own.with_changes(options), None
    return model, options


def choose_report(model: Model, report: Callable[[str], None] | None) -> Callable[[str], None]:
    """Return what gets the messages of a call: the log, and its own function or else that of a loaded model."""
    if report is None and isinstance(model, Upscaler) and model.has_user_code:
        return model.report  # another would need a copy of the model, which may count on its own state
    return log_reports(report or (model.report if isinstance(model, Upscaler) else None))


def complete_options(
    model: AnyPath | Upscaler, scale: float | None, options: UpscaleOptions | None, size: str | None = None
) -> UpscaleOptions:
    """Return the options with the scale that holds. model, options: as `adopt_module` returns them.

    size: of the result. The scale of the options is then unused, and stays as the records of results have it.
    """
    if isinstance(model, Upscaler):
        return model.options if scale is None else replace(model.options, scale=float(scale))
    if scale is not None:
        return replace(options or UpscaleOptions(), scale=float(scale))
    if options is not None and (size or not has_default_scale(options)):
        return options
    return replace(options or UpscaleOptions(), scale=advised_scale(str(model)))


def leaves_scale_open(model: Model, scale: float | None, options: UpscaleOptions | None) -> bool:
    """Return whether no argument gives a scale. A loaded model has its own."""
    return scale is None and not isinstance(model, Upscaler) and (options is None or has_default_scale(options))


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
    check: Callable[[ResolvedJob], None] = lambda _: None,
) -> Upscaler:
    """Check a job, then load its model. The arguments and errors are those of `resolve_job` and `load_upscaler`.

    check: may refuse a job that would only get notes.
    """
    if isinstance(model, Upscaler):
        model = model if settings == model.options else model.with_options(settings)
        report = report or model.report
    arguments: dict[str, Any] = backend._asdict() | {"any_factor": any_factor or bool(video and video.effective_size)}
    job = resolve_job(
        model, settings, video, factor=factor, as_published=as_published, source=source, target=target, **arguments
    )
    check(job)
    job.accept(report)
    return model if isinstance(model, Upscaler) else load_upscaler(model, settings, report=report, **arguments)
