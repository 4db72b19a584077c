"""Upscale videos and images and keep everything else in the file: timestamps, audio, subtitles and metadata.

>>> from osediff_video import upscale
>>> upscale("in.mp4")  # -> in_x4.mp4

The names below are the public API. They are imported when they are first used: importing the package loads no torch.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from image_core.errors import (
        CheckpointError,
        DownloadError,
        ImageError,
        MediaError,
        ModelNotFoundError,
        OseDiffError,
        OtherJobError,
        OutOfMemoryError,
        OutputError,
        PresetError,
        StageError,
    )
    from image_core.models.download.requirements import Requirement
    from image_core.options.spec import OptionSpec
    from image_core.options.upscale import AsPublished, UpscaleOptions
    from image_core.pipeline import OSEDiffPipeline
    from image_core.upscalers.by_name import load_upscaler  # which keeps its typed arguments
    from image_core.upscalers.interface import Upscaler
    from osediff_video.api.frames import upscale_frames
    from osediff_video.api.image import upscale_image
    from osediff_video.api.video import upscale
    from osediff_video.job.folder import discard_unfinished, unfinished_frames
    from osediff_video.options.encoding import Encoding
    from osediff_video.options.specs import option_specs
    from osediff_video.options.video import VideoOptions
    from osediff_video.planning.default_size import output_name
    from osediff_video.planning.plan import VideoPlan
    from osediff_video.planning.presets import Preset, preset_names, read_preset
    from osediff_video.run.video import Result
    from osediff_video.sources.albums import is_album
    from osediff_video.sources.kinds import list_videos
    from osediff_video.stage import Format, Stage
    from osediff_video.types import Frame
    from osediff_video.types.progress import Progress
    from osediff_video.workflow.batch.listener import Listener
    from osediff_video.workflow.batch.models import ModelCache
    from osediff_video.workflow.batch.restore_item import RestoreItem, RestoreResult
    from osediff_video.workflow.batch.runner import Runner
    from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Outcome, Task
    from osediff_video.workflow.inspect.chosen_model import ChosenModel, chosen_model
    from osediff_video.workflow.inspect.damage import Damage, estimate_damage
    from osediff_video.workflow.inspect.probe import ImagePlan, model_names, probe, read_frame
    from osediff_video.workflow.inspect.summary import Summary, summarize
    from osediff_video.workflow.models.listing import ModelInfo, list_models, pull_model
    from osediff_video.workflow.models.verdict import ModelVerdict, verify_model
    from osediff_video.workflow.preview.browser_clip import browser_clip
    from osediff_video.workflow.preview.frame import preview_frame
    from osediff_video.workflow.preview.still import Still, still
    from osediff_video.workflow.preview.video import Preview, preview
    from osediff_video.workflow.restore.batch import restore
    from osediff_video.workflow.restore.files import find_sources
    from osediff_video.workflow.restore.restorer import Restorer

    __version__: str

__all__ = [  # noqa: RUF022 - in the order of `sorted`
    "AsPublished",
    "CheckpointError",
    "ChosenModel",
    "Damage",
    "DownloadError",
    "Encoding",
    "Format",
    "Frame",
    "ImageError",
    "ImagePlan",
    "Listener",
    "MADE_EARLIER",
    "MADE_NOW",
    "MediaError",
    "ModelCache",
    "ModelInfo",
    "ModelNotFoundError",
    "ModelVerdict",
    "OSEDiffPipeline",
    "OptionSpec",
    "OseDiffError",
    "OtherJobError",
    "OutOfMemoryError",
    "Outcome",
    "OutputError",
    "Preset",
    "PresetError",
    "Preview",
    "Progress",
    "Requirement",
    "RestoreItem",
    "RestoreResult",
    "Restorer",
    "Result",
    "Runner",
    "Stage",
    "StageError",
    "Still",
    "Summary",
    "Task",
    "UpscaleOptions",
    "Upscaler",
    "VideoOptions",
    "VideoPlan",
    "__version__",
    "browser_clip",
    "chosen_model",
    "discard_unfinished",
    "estimate_damage",
    "find_sources",
    "is_album",
    "list_models",
    "list_videos",
    "load_upscaler",
    "model_names",
    "option_specs",
    "output_name",
    "preset_names",
    "preview",
    "preview_frame",
    "probe",
    "pull_model",
    "read_frame",
    "read_preset",
    "restore",
    "still",
    "summarize",
    "unfinished_frames",
    "upscale",
    "upscale_frames",
    "upscale_image",
    "verify_model",
]

_MODULES = {
    "AsPublished": "image_core.options.upscale",
    "MADE_EARLIER": "osediff_video.workflow.batch.task",
    "MADE_NOW": "osediff_video.workflow.batch.task",
    "ChosenModel": "osediff_video.workflow.inspect.chosen_model",
    "Damage": "osediff_video.workflow.inspect.damage",
    "Encoding": "osediff_video.options.encoding",
    "Format": "osediff_video.stage",
    "Frame": "osediff_video.types",
    "ImagePlan": "osediff_video.workflow.inspect.probe",
    "Listener": "osediff_video.workflow.batch.listener",
    "ModelCache": "osediff_video.workflow.batch.models",
    "ModelInfo": "osediff_video.workflow.models.listing",
    "ModelVerdict": "osediff_video.workflow.models.verdict",
    "OSEDiffPipeline": "image_core",
    "OptionSpec": "image_core.options.spec",
    "Outcome": "osediff_video.workflow.batch.task",
    "Preset": "osediff_video.planning.presets",
    "Preview": "osediff_video.workflow.preview.video",
    "Progress": "osediff_video.run.video",
    "Requirement": "image_core.models.download.requirements",
    "RestoreItem": "osediff_video.workflow.batch.restore_item",
    "RestoreResult": "osediff_video.workflow.batch.restore_item",
    "Restorer": "osediff_video.workflow.restore.restorer",
    "Result": "osediff_video.run.video",
    "Runner": "osediff_video.workflow.batch.runner",
    "Stage": "osediff_video.stage",
    "Still": "osediff_video.workflow.preview.still",
    "Summary": "osediff_video.workflow.inspect.summary",
    "Task": "osediff_video.workflow.batch.task",
    "UpscaleOptions": "image_core.options.upscale",
    "Upscaler": "image_core.upscalers.interface",
    "VideoOptions": "osediff_video.options.video",
    "VideoPlan": "osediff_video.planning.plan",
    "browser_clip": "osediff_video.workflow.preview.browser_clip",
    "chosen_model": "osediff_video.workflow.inspect.chosen_model",
    "discard_unfinished": "osediff_video.job.folder",
    "estimate_damage": "osediff_video.workflow.inspect.damage",
    "find_sources": "osediff_video.workflow.restore.files",
    "is_album": "osediff_video.sources.albums",
    "list_models": "osediff_video.workflow.models.listing",
    "list_videos": "osediff_video.sources.kinds",
    "load_upscaler": "osediff_video.api.model",
    "model_names": "osediff_video.workflow.inspect.probe",
    "option_specs": "osediff_video.options.specs",
    "output_name": "osediff_video.planning.default_size",
    "preset_names": "osediff_video.planning.presets",
    "preview": "osediff_video.workflow.preview.video",
    "preview_frame": "osediff_video.workflow.preview.frame",
    "probe": "osediff_video.workflow.inspect.probe",
    "pull_model": "osediff_video.workflow.models.listing",
    "read_frame": "osediff_video.workflow.inspect.probe",
    "read_preset": "osediff_video.planning.presets",
    "restore": "osediff_video.workflow.restore.batch",
    "still": "osediff_video.workflow.preview.still",
    "summarize": "osediff_video.workflow.inspect.summary",
    "unfinished_frames": "osediff_video.job.folder",
    "upscale": "osediff_video.api.video",
    "upscale_frames": "osediff_video.api.frames",
    "upscale_image": "osediff_video.api.image",
    "verify_model": "osediff_video.workflow.models.verdict",
}


def __getattr__(name: str) -> Any:
    """Import a public name from the module that defines it. Raises AttributeError."""
    if name == "__version__":
        from importlib import metadata

        return metadata.version("osediff-video")
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(_MODULES.get(name, "image_core.errors")), name)


def __dir__() -> list[str]:
    """List the names of the module, including public ones that are not imported yet."""
    return sorted({*globals(), *__all__})
