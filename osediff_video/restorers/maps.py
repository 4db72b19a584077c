"""Write a map of uncertainty for each frame that passes."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from image_core.device.transfer import Download
from image_core.options import Draws
from image_core.upscalers.uncertainty import Spread, spread
from osediff_video.images.uncertainty_maps import write_map
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.temporal.steps import Predicted


def with_maps(
    upscaled: Iterable[Predicted],
    folder: Path,
    draws: Draws,
    overrides: SceneOverrides,
    first: int,
    segment_frames: int,
) -> Iterator[Predicted]:
    """Pass the steps on and write a map for every frame from `first` on.

    A repeated frame shares its map, but for the first of a segment: its start may be another, and whoever makes that
    segment alone knows no older one. Raises OutputError.
    """
    with suppress(OSError):  # writing the first map reports it
        folder.mkdir(parents=True, exist_ok=True)
    measured: Spread | None = None
    for step in upscaled:
        if step.position >= first:
            upscaler, image = overrides.at(step.frame).upscaler, Download(step.prediction.image).array()
            if measured is None or not step.same or step.position % segment_frames == 0:
                text = step.embedding if upscaler.prompter is not None else None
                start = None if step.start is None else step.source
                measured = spread(upscaler, step.frame.image, draws, image.shape[:2], text, start)
            write_map(folder / f"frame_{step.position + 1:08d}.png", image, measured, draws, upscaler.identity)
        yield step
