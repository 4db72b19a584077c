"""Say which later frames a chain may wait for, where it can do without them. A file waits for all."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Waits:
    """Hold what the analysis and the model's stages may read ahead. The options `reuse` and `detail_every` add theirs.

    next_frame: the compact network reads it. key_frame: the temporal filter also runs backward, from the next one.
    damage: it is judged on later frames too, so that the controls change in time.
    cut_frames, color_frames: the most that scene detection and `restore_color` read ahead; None is what they need.
    """

    next_frame: bool = True
    key_frame: bool = True
    damage: bool = True
    cut_frames: int | None = None
    color_frames: int | None = None


NO_WAITS = Waits(next_frame=False, key_frame=False, damage=False, cut_frames=0, color_frames=0)
