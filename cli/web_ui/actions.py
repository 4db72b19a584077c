"""Plan sources with the settings of the web UI, and manage their jobs in the queue."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from cli.web_ui.controls import Controls, Resolved
from cli.web_ui.disabled import disabled_controls, overridden
from cli.web_ui.entries import OPEN, Entry
from cli.web_ui.estimates import Estimates
from cli.web_ui.facts import describe_presets, plan_facts, shortened
from cli.web_ui.folders import AUTOMATIC, MODEL_FILES, Folders
from cli.web_ui.form import control_name, offered_options
from cli.web_ui.geometry import geometry_of
from cli.web_ui.presets import SAVED, save_preset
from cli.web_ui.queue import Batch, Queue
from cli.web_ui.queue_facts import list_rows
from cli.web_ui.request import Request, preset_values
from cli.web_ui.work import build_task
from osediff_video import (
    MADE_EARLIER,
    CheckpointError,
    ChosenModel,
    Damage,
    ImagePlan,
    OseDiffError,
    OutputError,
    Runner,
    Task,
    VideoPlan,
    chosen_model,
    estimate_damage,
    output_name,
    probe,
)
from osediff_video.files.suffixes import CINEMA_IMAGES, CONTAINERS
from osediff_video.files.target import shorten_name
from osediff_video.job.companions.finding import find_companions
from osediff_video.options.quoting import join_arguments

STATIC = Path(__file__).parent / "static"
SAMPLE = STATIC / "sample.mp4"
SUFFIXES = {*CONTAINERS, ".png", ".jpg", ".jpeg", ".webp", ".tif", ".tiff", *CINEMA_IMAGES}
"""What counts as an extension in a typed name, unlike the end of "Vol. 2"."""

AV1_SPEEDS = {"veryfast": "9", "fast": "8", "medium": "6", "slow": "4"}
"""SVT-AV1 has numbers for the encoder speeds that the list offers."""

WITHOUT_EFFECT_ON_DAMAGE = ("start_s", "end_s", "temporal", "temporal_strength", "keep_date", "strict")


@dataclass(frozen=True)
class Looked:
    """Hold a request as it would be queued, its plan, its model, why some controls do not apply, and its settings."""

    request: Request
    plan: VideoPlan | ImagePlan
    model: ChosenModel
    disabled: dict[str, str]
    task: Task


@dataclass
class Actions:
    """Act for all open browser tabs."""

    folders: Folders
    queue: Queue
    estimated: tuple[object, Damage | None] = (None, None)
    estimates: Estimates = field(default_factory=Estimates)

    def request(self, source: str, controls: Controls) -> Request:
        """Return what the controls ask for, without a target. Raises OseDiffError or ValueError."""
        crf, options = controls.crf.strip(), dict(controls.options)
        if controls.codec == "av1" and (speed := AV1_SPEEDS.get(str(options.get("preset")))):
            options["preset"] = speed
        if isinstance(faces := options.get("faces"), str) and faces not in offered_options()["faces"].choices:
            options["faces"] = self.folders.model(faces)  # a file must lie in the served folders
        return Request(
            source=source,
            target="",
            preset=controls.preset,
            model=self.folders.model(controls.model),
            size=controls.size.strip(),
            steadiness=controls.steadiness,
            deinterlace=controls.deinterlace,
            crf=offered_options()["crf"].parse(crf) if crf else None,
            start=seconds(controls.start) if controls.only_stretch else None,
            end=seconds(controls.end) if controls.only_stretch else None,
            codec=controls.codec or None,
            crop=controls.crop.strip().lower() or None,
            prefilter=self.folders.model(controls.prefilter) if controls.prefilter else None,
            restoration=controls.restoration,
            options=options,
        )

    def resolve(self, source: str, controls: Controls) -> Request:
        """Return the request with the chosen options that its model and codec have. Raises as `request`."""
        request = limit_strength(self.request(source, controls))
        unused = list_unused(request)
        request = request.without(unused)
        return replace(request, chosen=[name for name in list_chosen(request, controls) if name not in unused])

    def look(self, words: str, controls: Controls) -> Looked:
        """Find a source and plan for it, without the settings that its model or codec lacks. Raises OseDiffError."""
        source = self.folders.readable(words)
        with arguments_checked():
            request = limit_strength(self.request(str(source), controls))
            request = request.without(overridden(request))
            options, video = request.image_options(), request.video_options()
            usual = output_name(source, options.scale, video.size, video.crop, aspect=video.aspect)
            target = self.target(usual, controls, str(source))
            plan = probe(
                source,
                target,
                scale=options.scale,
                overwrite=True,  # `add` refuses an existing file
                video=video,
                encoding=request.encoding(),
            )
        model = chosen_model(plan, options, model=request.model)
        if not target.is_dir():  # else it is an earlier sequence, not a folder to write into
            target = plan.target
        request = replace(request.without(model.lacks), target=str(target), is_image=isinstance(plan, ImagePlan))
        task = build_task(request)
        for refusal in chosen_model(plan, task.options, model=request.model, video=task.video).refusals:
            raise CheckpointError(refusal)
        return Looked(request, plan, model, disabled_controls(request, model, plan), task)

    def check(self, sent: dict[str, Any]) -> dict[str, Any]:
        """Return the settings without a source, and the controls that do not apply. Raises PresetError."""
        resolved = Resolved(sent)
        try:
            request = self.request("", resolved.build_controls())
            model = chosen_model(None, request.image_options(), model=request.model)
            facts = {"disabled": disabled_controls(request, model, None), "max_strength": model.max_strength}
        except (OseDiffError, ValueError, OverflowError) as error:
            facts = {"refused": shortened(str(error), self.folders)}
        return resolved.describe() | facts

    def save_preset(self, name: str, controls: Controls, overwrite: bool = False) -> dict[str, Any]:
        """Save the settings of the user and of their preset, and return the new list. Raises OseDiffError."""
        with arguments_checked():
            path = save_preset(name.strip(), self.resolve("", controls), overwrite)
        return describe_presets() | {"name": SAVED + path.stem}

    def remember(self, settings: dict[str, Any], output: str) -> None:
        """Keep the settings for the next start. That serves their output folder and models, if they are served now."""
        values = Resolved(settings).values
        models = [one for one in values.values() if isinstance(one, str) and one.lower().endswith(MODEL_FILES)]
        if isinstance(model := values["model"], str) and self.folders.serves_bundle(model):
            models.append(model)
        served_models = list(filter(None, map(self._resolve_served, models)))
        self.queue.memory.store_settings(settings, self._resolve_served(output) if output else "", served_models)

    def _resolve_served(self, words: str) -> str:
        """Return the absolute form of a path if it is served, else "". Raises MediaError."""
        place = self.folders.resolve_path(words)
        return str(place) if self.folders.serves(place) else ""

    def target(self, usual: str, controls: Controls, source: str = "") -> Path:
        """Return the path of the output: the typed name, or the usual one, numbered if taken. Raises OutputError."""
        stem, suffix = split_name(usual)
        typed_stem, typed_suffix = split_name(controls.name.strip())
        chosen_suffix = controls.image_format if suffix in (".png", *CINEMA_IMAGES) else controls.container
        suffix = chosen_suffix or typed_suffix or suffix
        folders = self.folders.choose_output(controls.folder)
        if typed_stem:
            return shorten_name(folders.writable(typed_stem + suffix))
        queued = (entry.request for entry in self.queue.listed() if entry.state in OPEN)
        # tape.avi and tape.mpg have the same usual name
        return folders.unused(stem, suffix, {one.target for one in queued if one.source != source})

    def describe(self, looked: Looked, preset: str, command: Sequence[str]) -> dict[str, Any]:
        """Return what the web UI shows of a plan. preset: the chosen one. command: the words that do the same."""
        source = looked.task.source
        if source.is_relative_to(self.folders.uploads):  # the user knows the original, not our copy
            command = [source.name if word == str(source) else word for word in command]
        facts = plan_facts(looked.plan, preset, self.folders, looked.model.notes)
        facts |= geometry_of(looked.plan, looked.task.video, self.folders.uploads)
        settings = {"restoration": self.restoration(looked), "model": looked.model.name, "disabled": looked.disabled}
        facts |= {"max_strength": looked.model.max_strength, "rotate": looked.task.video.rotate}
        facts["companions"] = [path.name for path in find_companions(source, looked.task.target)]
        return facts | settings | {"command": join_arguments(command)}

    def restoration(self, looked: Looked) -> dict[str, float]:
        """Return the values that the restoration controls will have. An estimate takes seconds, so the last is kept."""
        task = looked.task
        models = task.model, looked.model.name, task.options.prefilter
        video = {name: value for name, value in vars(task.video).items() if name not in WITHOUT_EFFECT_ON_DAMAGE}
        key = task.source, task.source.stat().st_mtime_ns, models, video, looked.plan.width, looked.plan.height
        estimated = self.estimated
        if estimated[0] != key:
            self.estimated = estimated = key, estimate_damage(looked.plan, task.options, model=str(task.model))
        if estimated[1]:
            return estimated[1].controls(task.options) | {"strength": estimated[1].strength(task.options)}
        return looked.model.controls | {"strength": 1.0} | looked.request.restoration

    def sample(self) -> Path:
        """Return a copy of the bundled sample video, placed like an upload."""
        place = self.folders.uploads / f"sample_{SAMPLE.stat().st_size}" / SAMPLE.name  # not an earlier release's
        if not place.is_file():  # a new copy would look like a changed source to a queued job
            place.parent.mkdir(exist_ok=True)
            shutil.copyfile(SAMPLE, place)
        return place

    def find_finished(self, looked: Looked, controls: Controls) -> Path | None:
        """Return the result that `look` would make a second time, under its typed name or any number of the usual."""
        target = looked.task.target
        candidates = [target] if target.exists() else []
        if not controls.name.strip():
            stem, suffix = split_name(target.name)
            usual = re.compile(re.escape(re.sub(r"_\d+$", "", stem)) + r"(_\d+)?" + re.escape(suffix))
            candidates = sorted(path for path in target.parent.iterdir() if usual.fullmatch(path.name))
        for path in candidates:
            with self.estimates.lend(self.queue) as models:
                if Runner(models).plan(replace(looked.task, target=path), estimate=False).state == MADE_EARLIER:
                    return path
        return None

    def add(self, words: str, controls: Controls, batch: Batch | None = None) -> Entry:
        """Queue a job, or return the one that has finished it. Raises OseDiffError, and as `Queue.add`."""
        looked = self.look(words, controls)
        request = looked.request
        if finished := self.find_finished(looked, controls):
            request = replace(request, target=str(finished))
            for entry in self.queue.select("done"):
                if entry.request.target == request.target:
                    return entry
        elif Path(request.target).exists():
            raise OutputError(f"{Path(request.target).name}: already exists; enter another file name")
        return self.queue.add(request, batch)

    def act(self, number: int, action: str, is_local: bool = True) -> None:
        """Do what a button of a job's row says. Raises OseDiffError."""
        actions = {
            "pause": self.queue.pause,
            "resume": self.queue.resume,
            "restart": self.queue.restart,
            "accept": self.queue.accept_damage,
            "cancel": self.queue.cancel,
            "remove": self.queue.remove,
            "next": self.queue.run_next,
        }
        if action in actions:
            actions[action](number)
        elif action == "reveal" and is_local:
            reveal(Path(self.finished(number).request.target))

    def finished(self, number: int) -> Entry:
        """Return a job that has a result. Raises OutputError if it or its result is gone."""
        entry = next((one for one in self.queue.listed() if one.number == number and one.has_result), None)
        if entry is None or not Path(entry.request.target).exists():
            raise OutputError(f"{entry.request.target if entry else 'this result'}: was moved or deleted")
        return entry

    def listed(self, is_local: bool = True) -> list[dict[str, Any]]:
        """Return the rows of the queue. is_local: the browser runs on this machine."""
        return list_rows(self.queue, self.folders, is_local)


def list_chosen(request: Request, controls: Controls) -> list[str]:
    """Return the options that override the bundled preset and the automatic choices. Raises ValueError."""
    chosen = {name for name in offered_options() if control_name(name) in controls.chosen}
    chosen.discard("size" if request.scale else "scale")
    if request.size == "auto":
        chosen.discard("size")
    if request.values()["temporal"] == preset_values(request.base)["temporal"]:
        chosen.discard("temporal")
    if not request.steadiness:
        chosen.discard("temporal_strength")
    if not controls.only_stretch:
        chosen -= {"start_s", "end_s"}
    return sorted(chosen)


def list_unused(request: Request) -> set[str]:
    """Return the options that the model or the codec lacks, whatever the source. Raises OseDiffError or ValueError."""
    # which model an automatic name stands for depends on the source
    lacks: tuple[str, ...] = ("fidelity",)  # none of those has it
    if request.model not in AUTOMATIC.values():
        lacks = chosen_model(None, request.image_options(), model=request.model).lacks
    return {*overridden(request), *lacks}


def limit_strength(request: Request) -> Request:
    """Return the request with a strength that its model takes: the slider may still stand where another left it."""
    strength = request.restoration.get("strength", 1)
    if strength <= 1:
        return request
    model = chosen_model(None, request.image_options(), model=request.model)
    return replace(request, restoration=request.restoration | {"strength": min(strength, model.max_strength)})


def reveal(path: Path) -> None:
    """Show a file in the desktop's file manager. Raises OutputError where there is none."""
    command = {"win32": ["explorer", "/select,", str(path)], "darwin": ["open", "-R", str(path)]}.get(sys.platform)
    has_desktop = os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    if command is None and not (has_desktop and shutil.which("xdg-open")):
        raise OutputError(f"There is no file manager on this machine. The file is {path}")
    subprocess.Popen(command or ["xdg-open", str(path.parent)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def split_name(name: str) -> tuple[str, str]:
    """Return the stem and the extension of a file name; the extension is empty unless it is a known one."""
    suffix = Path(name).suffix
    return (name.removesuffix(suffix), suffix) if suffix.lower() in SUFFIXES else (name, "")


def seconds(value: float | None) -> str | None:
    """Return seconds as a decimal number, in milliseconds at most."""
    return None if value is None else f"{value:.3f}".rstrip("0").rstrip(".")


@contextmanager
def arguments_checked() -> Iterator[None]:
    """Turn wrong values of controls into an error of one line. Raises OutputError."""
    try:
        yield
    except (ValueError, OverflowError) as error:
        raise OutputError(str(error)) from error
