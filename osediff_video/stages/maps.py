"""Write a map of uncertainty for each frame that passes."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from image_core.images import with_depth
from image_core.options import Draws
from image_core.upscalers.uncertainty import Spread, spread
from osediff_video.images.uncertainty_maps import write_map
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.temporal.latent_blend import decoded
from osediff_video.temporal.model_input import predicted
from osediff_video.types import Frame


class UncertaintyMaps(Stage):
    """Pass frames through, and write a map for each; a repeated frame shares its map. Raises OutputError."""

    own_thread = False

    def __init__(self, overrides: SceneOverrides) -> None:
        options, self.overrides = overrides.usual.options, overrides
        self.folder, self.draws = Path(str(options.uncertainty)), Draws(options.draws, options.seed)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        with suppress(OSError):  # writing the first map reports it
            self.folder.mkdir(parents=True, exist_ok=True)
        measured: Spread | None = None
        for frame in frames:
            step, upscaler = predicted(frame), self.overrides.at(frame).upscaler
            image = with_depth(decoded(step, upscaler).prediction.array(), step.frame.image.dtype)
            if measured is None or not step.repeated:
                text = step.embedding if upscaler.prompter is not None else None
                start = None if step.start is None else step.source
                measured = spread(upscaler, step.frame.image, self.draws, image.shape[:2], text, start)
            write_map(self.folder / f"frame_{frame.index + 1:08d}.png", image, measured, self.draws, upscaler.identity)
            yield frame
