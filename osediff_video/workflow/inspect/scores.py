"""Score a video or an image sequence, with all cores."""

import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import zip_longest
from pathlib import Path

from image_core.device.processor import default_threads
from image_core.errors import MediaError
from image_core.images import to_eight_bit
from osediff_video.flow.estimate import Estimator
from osediff_video.images.image_file import read_image
from osediff_video.metrics.folders import list_images
from osediff_video.metrics.image import MOST_THREADS, Scorers
from osediff_video.metrics.names import OF_VIDEOS, TEMPORAL
from osediff_video.metrics.table import Table, pair_by_name, score_folders
from osediff_video.metrics.video import Measured, Pair, VideoScores, dense_flow
from osediff_video.metrics.vmaf import Vmaf, luma_of
from osediff_video.options.video import VideoOptions
from osediff_video.prefetch import parallel_map
from osediff_video.shots.cuts import mark_cuts
from osediff_video.sources.albums import is_album
from osediff_video.sources.frame_list import list_frames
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
    pairs = pair_frames(result, reference, not TEMPORAL.isdisjoint(names), report)
    return score_frames(pairs, scorers, estimate, names)


def score_sequences(
    result: Path,
    reference: Path,
    scorers: Scorers,
    estimate: Estimator,
    names: Collection[str],
    report: Callable[[str], None],
    is_video: bool,
) -> Table:
    """Score two folders image by image, and over time unless they hold unrelated pictures. Raises OseDiffError.

    is_video: score them over time whatever they seem to hold.
    """
    are_sequences = not (is_album(result) or is_album(reference))
    pairs = pair_by_name(result, reference)
    if not pairs and are_sequences and len(list_images(result)) == len(list_images(reference)) > 1:
        report("note: the two sequences have no name in common, so their frames are paired in order")
        pairs = dict(zip(list_frames(result), list_frames(reference), strict=True))
    table = score_folders(result, reference, scorers, names, pairs)
    over_time = [name for name in names if name in OF_VIDEOS]
    if over_time and (is_video or (are_sequences and len(pairs) > 1)):
        of_tlp = {name: score for name, score in scorers.items() if name == "lpips" and "tlp" in names}
        try:
            table.means |= score_frames(read_pairs(pairs, reference), of_tlp, estimate, over_time)
        except MediaError as error:
            table.missing |= dict.fromkeys(over_time, str(error))
    return table


def read_pairs(pairs: Mapping[Path, Path], reference: Path) -> Iterator[tuple[Frame, Frame]]:
    """Yield the frames in the order of the references. Raises MediaError unless they are a sequence of one size."""
    results = {theirs: ours for ours, theirs in pairs.items()}
    paths = [path for path in list_frames(reference) if path in results]
    size = read_image(paths[0]).image.shape

    def read_frame(path: Path) -> Frame:
        if (image := read_image(path).image).shape != size:
            raise MediaError(f"{path}: has another size than {paths[0].name}; expected a sequence of one size")
        return Frame(image)

    yield from zip((read_frame(results[path]) for path in paths), mark_cuts(map(read_frame, paths)), strict=True)


def score_frames(
    pairs: Iterable[tuple[Frame, Frame]], scorers: Scorers, estimate: Estimator, names: Collection[str]
) -> dict[str, float]:
    scores = VideoScores(
        estimate if estimate is dense_flow else one_at_a_time(estimate),
        {name: one_at_a_time(score) for name, score in scorers.items()},
        names,
    )
    vmaf = Vmaf()

    def list_work() -> Iterator[tuple[Pair, Pair | None]]:
        previous = None
        for ours, theirs in pairs:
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
