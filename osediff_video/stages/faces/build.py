"""Load the models that `--faces` names, and build its stage."""

from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.device.installation import require_torch
from image_core.models.download.faces import find_face_models
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.types import Source

if TYPE_CHECKING:
    from osediff_video.stages.faces.carry import Restorer
    from osediff_video.stages.faces.detection import Detector
    from osediff_video.stages.faces.stage import Faces

LIKENESS_NOTE = "note: --faces invents detail, and can change a likeness; keep the original"

IMAGE_PIXELS = 6e6
VIDEO_PIXELS = 1e6
"""The largest copy in which faces are sought."""


def build_image_faces(model: Upscaler) -> "Faces | None":
    """Raises ModelNotFoundError or CheckpointError."""
    if not model.options.faces:
        return None
    from osediff_video.stages.faces.stage import Faces

    return Faces(*load_models(model, IMAGE_PIXELS), lambda _: model.options.face_strength)


def build_video_faces(scenes: SceneOverrides, source: Source) -> "Faces | None":
    """Raises ModelNotFoundError or CheckpointError."""
    model = scenes.usual.upscaler
    if not model.options.faces:
        return None
    from osediff_video.stages.faces.stage import Faces

    return Faces(
        *load_models(model, VIDEO_PIXELS),
        lambda frame: scenes.at(frame).upscaler.options.face_strength,
        float(source.info.sample_aspect_ratio),
    )


def load_models(model: Upscaler, max_pixels: float) -> "tuple[Detector, Restorer]":
    from osediff_video.stages.faces.detection import Detector

    detector_file, name = find_face_models(str(model.options.faces))
    detector = Detector(detector_file, max_pixels)
    modified_ns = Path(name).stat().st_mtime_ns if Path(name).exists() else 0
    restorer = load_restorer(name, str(model.planner.device), modified_ns)
    model.report(LIKENESS_NOTE)
    return detector, restorer


@lru_cache(1)
def load_restorer(name: str, device: str, _modified_ns: int) -> "Restorer":
    """Load a face model's file, or any upscaler to run at x1, such as sd21-face. Once for all files of a folder."""
    path = Path(name)
    if path.is_file() and path.suffix.lower() != ".onnx":
        require_torch("--faces", "leave it out")
        from image_core.networks.community.face_network import read_face_network

        if network := read_face_network(path, device):
            return network
    upscaler = load_upscaler(name, UpscaleOptions(scale=1), device=device)
    return lambda face: upscaler([face])[0]
