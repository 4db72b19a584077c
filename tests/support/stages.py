"""Run single stages as the runner does, on frames in memory."""

from dataclasses import replace
from fractions import Fraction
from types import SimpleNamespace

from image_core.arrays.color import ColorStats
from image_core.images import with_depth
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.traits import BlendProfile
from osediff_video.options.video import VideoOptions
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Format
from osediff_video.stages.motion import Motion
from osediff_video.stages.temporal.blend import Blend
from osediff_video.stages.upscale.anchors import Anchors
from osediff_video.warmup import NEVER, Driver, Link, Span
from tests.support.plain_resize import PlainResize


def format_of(frame):
    return Format(*frame.size, 8, Fraction(25), Fraction(1, 25))


def through(stage, frames, segment=1000, start=0, end=NEVER):
    """Return a stage's results from `start` to before `end`. frames: the whole video; it gets those that it needs."""
    frames = [replace(frame, index=index) for index, frame in enumerate(frames)]
    span, source = Span(start, end, segment), format_of(frames[0])
    needed, output = span.needed_by(stage), stage.output(source)
    given = iter(frames[max(0, needed.start) : needed.end])
    return list(Driver(Link(stage, span, output, output.frame_rate != source.frame_rate), given).results())


def stage_of(pipeline, kind):
    """Return the only stage of a class in a pipeline."""
    (stage,) = [stage for stage in pipeline.stages if type(stage) is kind]
    return stage


def with_motion(frames, **settings):
    """Return the frames as `Motion` marks them for a stage that uses the flow."""
    frames = list(frames)
    return through(Motion(format_of(frames[0]), [SimpleNamespace(uses_flow=True)], **settings), frames)


def blend_results(sources, results, profile=BlendProfile(), strength=0.7, segment=1000, start=0):  # noqa: B008
    """Blend what a model has made of some frames; return the images, in the depth of the results."""
    model = PlainResize()
    model.blend = profile
    scenes, size = SceneOverrides((), VideoOptions(temporal_strength=strength), model), results[0].shape[:2]
    placed = through(Anchors(scenes, format_of(sources[0]), size, None), with_motion(sources))
    made = [replace(frame, pixels=result) for frame, result in zip(placed, results, strict=True)]
    return [with_depth(frame.image, results[0].dtype) for frame in through(Blend(scenes), made, segment, start)]


def smooth_stats(frames):
    """Return the `ColorStats` of each frame."""
    model = PlainResize().with_options(UpscaleOptions(1, color_fix="adain"))
    anchors = Anchors(SceneOverrides((), VideoOptions(), model), format_of(frames[0]), frames[0].size, None)
    return [frame.side[ColorStats] for frame in through(anchors, with_motion(frames))]
