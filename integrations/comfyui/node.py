"""Define the node: a video goes in as a file and comes out as one, with its audio, subtitles and chapters."""

import tempfile
from pathlib import Path
from typing import Any

import comfy.model_management
import comfy.utils
import folder_paths
from comfy_api.latest import InputImpl, io, ui

from .command import name_result, upscale
from .source import file_of

SIZES = ("2x", "4x", "720p", "1080p", "1440p", "4k")
MODELS = (
    "auto",
    "lite-x2",
    "lite-x2-faithful",
    "lite-x2-fast",
    "lite-x2-small",
    "lite",
    "lite-faithful",
    "sd21",
)
PRESETS = ("none", "vhs", "dvd", "phone", "film-scan", "animation", "web", "archive", "old-film")
UPSCALE_MODELS = "upscale_models"
"""ComfyUI's folder of models from elsewhere, which the command runs too."""


class UpscaleVideoFile(io.ComfyNode):
    """Upscale a video file, frame by frame, on the disk."""

    @classmethod
    def define_schema(cls) -> io.Schema:
        """Describe the node."""
        files = folder_paths.get_filename_list(UPSCALE_MODELS)
        return io.Schema(
            node_id="OsediffUpscaleVideoFile",
            display_name="Upscale Video File",
            category="video",
            description="Upscales and restores a video. Audio, subtitles, chapters and timestamps stay, memory "
            "does not grow with its length, and interrupted work resumes.",
            inputs=[
                io.Video.Input("video"),
                io.Combo.Input("size", options=list(SIZES), default="2x"),
                io.Combo.Input("model", options=[*MODELS, *files], default="auto"),
                io.Combo.Input("preset", options=list(PRESETS), default="none", tooltip="What the video is."),
            ],
            outputs=[io.Video.Output()],
            is_output_node=True,
        )

    @classmethod
    def execute(cls, video: Any, size: str, model: str, preset: str) -> io.NodeOutput:
        """Write the result into ComfyUI's output folder."""
        words = ["--scale", size[:-1]] if size.endswith("x") else ["--size", size]
        words += [] if preset == "none" else ["--preset-file", preset]
        if model != "auto":
            words += ["--model", model if model in MODELS else folder_paths.get_full_path(UPSCALE_MODELS, model)]
        comfy.model_management.unload_all_models()
        comfy.model_management.soft_empty_cache()
        with tempfile.TemporaryDirectory() as scratch:
            source, part = file_of(video, Path(scratch))
            words += part
            target = Path(folder_paths.get_output_directory()) / "video" / name_result(source, words)
            target.parent.mkdir(parents=True, exist_ok=True)
            bar = comfy.utils.ProgressBar(1)
            check = comfy.model_management.throw_exception_if_processing_interrupted
            upscale(source, target, words, bar.update_absolute, check)
        shown = ui.PreviewVideo([ui.SavedResult(target.name, "video", io.FolderType.output)])
        return io.NodeOutput(InputImpl.VideoFromFile(str(target)), ui=shown)
