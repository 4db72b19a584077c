"""Choose the curves of a scene with the help of the whole reel, which fades as one unless it is spliced."""

from collections.abc import Sequence

import numpy as np

from osediff_video.color.clear_fading import is_typical_print
from osediff_video.color.curves import Curves
from osediff_video.color.fading import (
    MONOCHROME,
    Tones,
    find_obstacle,
    fit_curves,
    is_tinted_monochrome,
    measure_tint,
    pool_tones,
    rate_signs,
)

SAME_STOCK = 0.07
"""Scenes whose blacks differ by less in every channel are taken for the same piece of film."""

SPLICED_TINT = 0.08
"""In a reel that is not faded, a scene needs a black with such a tint to count as other film, not as haze."""


class Reel:
    """Hold samples from all over a video; none for a pipe.

    usual: the curves of the film that most samples come from; None if there is no such majority.
    is_tinted: most samples are tinted monochrome, so that chroma noise in a dark scene is not taken for colour.
    """

    def __init__(self, samples: Sequence[Tones]) -> None:
        self.samples = [sample for sample in samples if not find_obstacle(sample)]
        self.is_tinted = sum(map(is_tinted_monochrome, samples)) > len(samples) / 2
        self.usual: Curves | None = None
        largest = max(map(self.list_alike, self.samples), key=len, default=[])
        if 2 * len(largest) > len(self.samples):
            self.usual = fit_curves(pool_tones(largest))

    def list_alike(self, scene: Tones) -> list[Tones]:
        near = [sample for sample in self.samples if np.abs(sample.black - scene.black).max() < SAME_STOCK]
        return [sample for sample in near if sample.is_grey == scene.is_grey]

    def choose_curves(self, scene: Tones, force: bool = False) -> Curves:
        if not force and (not rate_signs(scene) or (self.is_tinted and is_tinted_monochrome(scene, 3 * MONOCHROME))):
            return Curves()
        if self.usual and self.usual.amount and can_explain(self.usual, scene):
            return self.usual._replace(amount=1.0) if force else self.usual
        if not force and (find_obstacle(scene) or self.contradicts_fading(scene)):
            return Curves()
        return fit_curves(pool_tones([scene, *self.list_alike(scene)]), force)

    def contradicts_fading(self, scene: Tones) -> bool:
        """Return whether the reel is unfaded, and the scene is not clearly of other film."""
        is_spliced = measure_tint(scene) >= SPLICED_TINT and is_typical_print(scene)
        return self.usual is not None and not self.usual.amount and not is_spliced


def can_explain(curves: Curves, scene: Tones) -> bool:
    """Return whether a scene can be on the film that the curves were fitted to: nothing is darker than its black."""
    is_grey_film = len(set(curves.black)) == len(set(curves.white)) == 1
    return scene.is_grey == is_grey_film and bool((scene.black > np.subtract(curves.black, SAME_STOCK)).all())
