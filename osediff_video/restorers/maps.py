"""Write a map of uncertainty for each frame that passes."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from image_core.options import Draws
from image_core.upscalers.uncertainty import Spread, spread
from osediff_video.images.uncertainty_maps import write_map
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.temporal.blend import decoded
from osediff_video.temporal.model_input import Predicted


def with_maps(
    steps: Iterable[Predicted],
    folder: Path,
    draws: Draws,
    overrides: SceneOverrides,
    first: int,
    segment_frames: int,
) -> Iterator[Predicted]:
    """Pass frames through, and write an uncertainty map for each from number `first` on.

    A repeated frame shares its map, except at the start of a segment, which must not depend on earlier
    maps. Raises OutputError.
    """
    with suppress(OSError):  # writing the first map reports it
        folder.mkdir(parents=True, exist_ok=True)
    measured: Spread | None = None
    for step in steps:
        if step.position >= first:
            upscaler = overrides.at(step.frame).upscaler
            image = decoded(step, upscaler).prediction.array()
            if measured is None or not step.repeated or step.position % segment_frames == 0:
                text = step.embedding if upscaler.prompter is not None else None
                start = None if step.start is None else step.source
                measured = spread(upscaler, step.frame.image, draws, image.shape[:2], text, start)
            write_map(folder / f"frame_{step.position + 1:08d}.png", image, measured, draws, upscaler.identity)
        yield step
