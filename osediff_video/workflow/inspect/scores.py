"""Score a video file, with all cores."""

import threading
from collections.abc import Callable, Collection, Iterator
from itertools import zip_longest
from pathlib import Path

from image_core.device.processor import default_threads
from image_core.errors import MediaError
from image_core.images import to_eight_bit
from osediff_video.flow.estimate import Estimator
from osediff_video.metrics.image import MOST_THREADS, Scorers
from osediff_video.metrics.names import TEMPORAL
from osediff_video.metrics.video import Measured, Pair, VideoScores, dense_flow
from osediff_video.metrics.vmaf import Vmaf, luma_of
from osediff_video.options.video import VideoOptions
from osediff_video.prefetch import parallel_map
from osediff_video.shots.cuts import mark_cuts
from osediff_video.sources.open import open_source
from osediff_video.types import Frame

NETWORKS = threading.Lock()


def score_videos(
    result: Path,
    reference: Path | None,
    scorers: Scorers,
    estimate: Estimator,
    names: Collection[str],
    report: Callable[[str], None],
) -> dict[str, float]:
    """Return the mean scores. names: the built-in ones to compute. Raises MediaError."""
    scores = VideoScores(
        estimate if estimate is dense_flow else one_at_a_time(estimate),
        {name: one_at_a_time(score) for name, score in scorers.items()},
        names,
    )
    vmaf = Vmaf()

    def list_work() -> Iterator[tuple[Pair, Pair | None]]:
        previous = None
        for ours, theirs in pair_frames(result, reference, not TEMPORAL.isdisjoint(names), report):
            if "vmaf" in names:
                vmaf.add(luma_of(ours), luma_of(theirs))
            pair = Pair(to_eight_bit(ours.image), to_eight_bit(theirs.image))
            yield pair, None if theirs.cut else previous
            previous = pair

    def measure(work: tuple[Pair, Pair | None]) -> Measured:
        return scores.measure(*work)

    for measured in parallel_map(list_work(), measure, min(default_threads(), MOST_THREADS)):
        scores.count(measured)
    return scores.means() | vmaf.means()


def pair_frames(
    result: Path, reference: Path | None, finds_cuts: bool, report: Callable[[str], None]
) -> Iterator[tuple[Frame, Frame]]:
    """Yield the frames of both videos until one ends; without a reference, each frame twice. Raises MediaError."""
    if reference is None:
        yield from ((frame, frame) for frame in mark_cuts(open_source(result, VideoOptions())[0].frames()))
        return
    first, second = (open_source(path, VideoOptions())[0] for path in (result, reference))
    a, b = first.info, second.info
    if (a.width, a.height) != (b.width, b.height):
        raise MediaError(
            f"{result}: {a.width} x {a.height}, but {reference} is {b.width} x {b.height}; expected one size"
        )
    references = mark_cuts(second.frames()) if finds_cuts else second.frames()
    for count, (ours, theirs) in enumerate(zip_longest(first.frames(), references)):
        if ours is None or theirs is None:
            longer, shorter = (result, reference) if theirs is None else (reference, result)
            report(f"note: {shorter} ends after {count} frames, {longer} is longer; the rest was not compared")
            return
        yield ours, theirs


def one_at_a_time[**P, T](network: Callable[P, T]) -> Callable[P, T]:
    """Return a network that threads take turns with: it uses all cores itself."""

    def call(*arguments: P.args, **named: P.kwargs) -> T:
        with NETWORKS:
            return network(*arguments, **named)

    return call
