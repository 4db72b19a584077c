"""Choose between the one-step model and the compact model by the upscale factor: `--model auto`."""

import math
import threading
from collections.abc import Callable
from dataclasses import dataclass, field

from image_core.images import factor_between
from image_core.options.upscale import Precision, UpscaleOptions
from image_core.upscalers.choice import choose_between
from image_core.upscalers.interface import Batch, Prediction, Upscaler


@dataclass
class Candidates:
    """Load each of two models when it is first chosen. load: returns a model by name, and its announcement."""

    one_step: str
    compact: str
    precision: Precision
    load: Callable[[str, UpscaleOptions], tuple[Upscaler, str]]
    loaded: dict[str, Upscaler] = field(default_factory=dict)
    announcements: dict[str, str] = field(default_factory=dict)
    lock: threading.Lock = field(default_factory=threading.Lock)

    def choose(self, options: UpscaleOptions, factor: float, announce: bool) -> Upscaler:
        name = choose_between(self.one_step, self.compact, factor, options, self.precision)
        with self.lock:
            if name not in self.loaded:
                self.loaded[name], self.announcements[name] = self.load(name, options)
            announcement = self.announcements.pop(name, None) if announce else None
        if announcement:
            self.loaded[name].report(announcement)
        return self.loaded[name].with_options(options)


class AutoUpscaler(Upscaler):
    """Pick the model that suits each factor. Name, identity, backend and workers are those of the expected one.

    any_factor: the scale says nothing, so the compact model is expected, which loads quickly, and is not announced.
    """

    is_automatic = True
    has_user_code = False

    def __init__(self, candidates: Candidates, options: UpscaleOptions, any_factor: bool) -> None:
        expected = candidates.choose(options, 1.0 if any_factor else options.scale, announce=not any_factor)
        super().__init__(options, expected.planner, expected.name, expected.identity, expected.report)
        self.candidates, self.workers, self.kernel = candidates, expected.workers, expected.kernel
        self.prefilter = expected.prefilter

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        other = AutoUpscaler(self.candidates, options, any_factor=True)
        other.reload = self.reload
        other.backend = self.backend
        return other.with_callbacks(self.report, self.progress)

    def for_factor(self, factor: float) -> Upscaler:
        return self.candidates.choose(self.options, factor, announce=True).with_callbacks(self.report, self.progress)

    def require_latent(self, feature: str) -> Upscaler:
        return self.for_factor(math.inf).require_latent(feature)

    def forward(self, batch: Batch) -> list[Prediction]:
        return self.for_factor(factor_between(batch.images[0].shape, batch.size)).forward(batch)
