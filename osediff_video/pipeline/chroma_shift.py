"""Turn `--chroma-shift` into its stage; auto is measured on samples of the whole video."""

from collections.abc import Callable

from image_core.reporting.remarks import Remark
from osediff_video.options.parsing import AUTO_SHIFT
from osediff_video.pipeline.samples import read_samples
from osediff_video.planes.picture import get_planes
from osediff_video.planning.plan import VideoPlan
from osediff_video.stage import Stage
from osediff_video.stages import optional
from osediff_video.types import Source


def build_chroma_shift(plan: VideoPlan, report: Callable[[str], None]) -> Stage | None:
    words = plan.options.chroma_shift
    if words is None:
        return None
    right, down = measure_shift(plan.source, report) if words == AUTO_SHIFT else map(float, words.split(","))
    return optional.ChromaShift(right, down) if right or down else None


def measure_shift(source: Source, report: Callable[[str], None]) -> tuple[float, float]:
    from osediff_video.color.chroma_delay import find_chroma_delay

    samples = [get_planes(frame) for (frame,) in read_samples(source, 1)]
    right, down = find_chroma_delay(samples)
    if not samples:
        report("note: --chroma-shift auto cannot sample this input, so nothing is shifted; give X,Y or a video file")
    elif right or down:
        report(f"note: the colour lies beside its edges: using --chroma-shift {-right:zg},{-down:zg}")
    else:
        report(Remark("note: --chroma-shift auto finds no chroma delay"))
    return -right, -down
