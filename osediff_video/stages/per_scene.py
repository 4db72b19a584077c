"""Build a stage that an option turns on, which a `--shots` file may set for each scene."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack
from dataclasses import replace
from itertools import chain, islice, takewhile

from osediff_video.options.video import VideoOptions
from osediff_video.shots.overrides import SceneOverrides, Settings
from osediff_video.stage import Format, Stage
from osediff_video.types import Frame


def build_per_scene(scenes: SceneOverrides, option: str, build: Callable[[VideoOptions], Stage]) -> Stage | None:
    """Return the stage for all scenes in which the option is set and not 0 or False; None if there are none."""
    options = map(apply_model_defaults, (scenes.usual, *scenes.own))
    usual, *own = [build(one) if getattr(one, option) else None for one in options]
    return PerScene(usual, own) if own and any((usual, *own)) else usual


def apply_model_defaults(scene: Settings) -> VideoOptions:
    """Fill in the stages that the options leave to the model. Live video has no time for the guard."""
    options, model = scene.options, scene.upscaler
    if options.guard is None:
        options = replace(options, guard=model.guarded and not options.realtime)
    return replace(options, grain="auto") if options.grain is None and model.grain else options


def take_scene(frames: Iterator[Frame]) -> Iterator[Frame]:
    """Return the input of `Stage.run` up to the next scene change, which its lookahead may reach past."""
    return chain(islice(frames, 1), takewhile(lambda frame: not frame.cut, frames))


class PerScene(Stage):
    """Run a stage with the options of each scene; None passes the frames on. All must put out the same format."""

    def __init__(self, usual: Stage | None, own: Sequence[Stage | None]) -> None:
        self.usual, self.own, self.stages = usual, own, [stage for stage in (usual, *own) if stage]
        for fact in ("context", "lookahead", "uses_flow", "uses_device", "frame_bytes"):
            setattr(self, fact, max(getattr(stage, fact) for stage in self.stages))
        self.is_asynchronous = all(stage.is_asynchronous for stage in self.stages)

    @property
    def name(self) -> str:
        return self.stages[0].name

    def output(self, source: Format) -> Format:
        return self.usual.output(source) if self.usual else source

    def running(self) -> AbstractContextManager[object]:
        with ExitStack() as stack:
            for stage in self.stages:
                stack.enter_context(stage.running())
            return stack.pop_all()

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        first = next(frames)  # another entry is a scene change, where `run` is called anew
        stage = self.usual if first.settings_index is None else self.own[first.settings_index]
        yield from (stage.run if stage else iter)(chain([first], frames))
