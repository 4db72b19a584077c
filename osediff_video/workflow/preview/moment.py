"""Find what a job does to the colours of one moment of a video, or of an image, without upscaling it."""

from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

from image_core.images import with_depth
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.lanczos import Lanczos
from osediff_video.color.correction import NO_CORRECTION, Correction, apply_correction, choose_correction
from osediff_video.color.curves import Curves
from osediff_video.color.fading import sample_tones
from osediff_video.color.lighting import measure_correction
from osediff_video.images.restore import restore_color
from osediff_video.options.video import VideoOptions
from osediff_video.pipeline.analysis import Analysis, Marks
from osediff_video.pipeline.fading import OPENING_S, create_fading_tracker
from osediff_video.pipeline.light import create_light_tracker
from osediff_video.planning.plan import VideoPlan, get_detected
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.scenes import Scenes
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.sources.open import open_source
from osediff_video.sources.still_image import read_source_image
from osediff_video.stages.restore_color import correct_frame
from osediff_video.types import Frame

type Corrector = Callable[[Frame], Frame]

COLOR_OPTIONS = "restore_color", "force_color", "brightness", "white_balance", "tint", "saturation"


def mark_moment(plan: VideoPlan, options: UpscaleOptions, at_s: Fraction) -> Marks:
    """Return what the analysis of a job sets in the frame at a time. Raises MediaError."""
    part = replace(plan.options, start_s=at_s, end_s=at_s + OPENING_S)
    source, _ = open_source(plan.path, part, detected=get_detected(plan))
    colors = UpscaleOptions(**{name: getattr(options, name) for name in COLOR_OPTIONS})
    plan = replace(plan, source=source, options=part)
    scenes = Scenes(part, wanted=True)
    overrides = SceneOverrides(scenes.shots, part, Lanczos(colors))
    fading = create_fading_tracker(plan, overrides)
    analysis = Analysis(plan, scenes, fading=fading, light=create_light_tracker(plan, overrides))
    with closing(analysis.frames(0, 0, Bookmarks(plan.segment_frames, 0))) as frames:
        return Marks.from_frame(next(frames))


def find_corrector(plan: VideoPlan, options: UpscaleOptions, at_s: Fraction) -> Corrector:
    """Return what gives any frame the colours that a job gives the one at a time. Raises MediaError."""
    marks = mark_moment(plan, options, at_s)
    correction = choose_correction(options, marks.light or NO_CORRECTION)

    def correct(frame: Frame) -> Frame:
        image = correct_frame(frame, marks.curves or Curves()).image
        if correction != NO_CORRECTION:
            image = apply_correction(image, correction)
        return Frame(with_depth(image, frame.image.dtype), frame.pts, frame.duration, frame.alpha)

    return correct


def measure_image(source: Path, options: UpscaleOptions, video: VideoOptions) -> Correction:
    """Return what `auto` chooses for an image. Raises ImageError."""
    file = read_source_image(source, video)
    image, _ = restore_color(file.model_input, options.restore_color, file.alpha, options.force_color)
    return measure_correction(sample_tones(image, file.alpha))
