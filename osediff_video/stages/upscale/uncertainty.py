"""Write the map of uncertainty of a frame: `--uncertainty`."""

from contextlib import suppress
from pathlib import Path

from image_core.images import with_depth
from image_core.options.upscale import Draws
from image_core.upscalers.interface import Prediction, Request, Upscaler
from image_core.upscalers.uncertainty import measure_spread
from osediff_video.images.uncertainty_maps import write_map
from osediff_video.options.video import VideoOptions


def write_uncertainty(index: int, model: Upscaler, request: Request, result: Prediction, options: VideoOptions) -> None:
    """Write the map, and its overlay on the model's result. Raises OutputError."""
    folder, draws = Path(str(options.uncertainty)), Draws(options.draws, options.seed)
    with suppress(OSError):  # writing the map reports it
        folder.mkdir(parents=True, exist_ok=True)
    image = with_depth(result.array(), request.image.dtype)
    spread = measure_spread(model, request, draws, image.shape[:2])
    write_map(folder / f"frame_{index + 1:08d}.png", image, spread, draws, model.identity, model.report)
