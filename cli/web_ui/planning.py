"""Make the one plan of an open file, which its settings, its preview and its job share."""

import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any

from cli.web_ui.actions import (
    Actions,
    Looked,
    arguments_checked,
    split_name,
)
from cli.web_ui.controls import Resolved, controls_from
from cli.web_ui.disabled import disabled_controls
from cli.web_ui.earlier import FOLDER, EarlierResults
from cli.web_ui.estimates import Cost, Estimates
from cli.web_ui.facts import shortened
from cli.web_ui.folders import Folders
from cli.web_ui.form import control_name, form, offered_options
from cli.web_ui.naming import Names
from cli.web_ui.presets import settings_of
from cli.web_ui.request import NO_PRESET, Request
from cli.web_ui.work import build_item, create_restorer
from osediff_video import (
    MADE_EARLIER,
    MediaError,
    ModelCache,
    OutputError,
    Preset,
    RestoreItem,
    Runner,
    chosen_model,
    find_sources,
    probe,
    read_preset,
)
from osediff_video.files.target import shorten_name

SHOWN_OTHERWISE = ("model", "size", "crf", "preset", "container")
"""Controls that keep the user's Auto, and show beside it what that stands for."""

OpenFile = dict[str, Any]
"""As the browser sends it: `source`, and the user's values as `controls`. `failed` says that its findings have."""


class Planner:
    """Plan open files as `restore` does. The controls that the user has changed override its choices."""

    def __init__(self, actions: Actions) -> None:
        self.actions = actions
        self.names = Names(actions.folders, actions.queue)

    @property
    def estimates(self) -> Estimates:
        return self.actions.estimates

    @property
    def folders(self) -> Folders:
        return self.actions.folders

    def is_sequence(self, file: OpenFile) -> bool:
        """Return whether a file is a folder of frames, for which nothing is chosen automatically."""
        return self.folders.readable(file["source"]).is_dir()

    def look(self, file: OpenFile) -> Looked:
        """Return what a preview is made of. Raises OseDiffError."""
        if self.is_sequence(file):
            return self.actions.look(file["source"], controls_from(file["controls"]))
        return self._look_at(file)[0]

    def inspect(self, file: OpenFile) -> dict[str, Any]:
        """Return all that the web UI shows of the selected file. Raises OseDiffError."""
        resolved = Resolved(file["controls"])
        if self.is_sequence(file):
            looked = self.look(file)
            facts = self.actions.describe(looked, looked.request.preset, looked.request.words())
            hint = {"text": "These images look like the frames of a video.", "action": "Open as photographs"}
            place = self.locate(looked.task.target, looked.request.output)
            return facts | describe_sequence(looked) | resolved.describe() | {"hints": [hint], "place": place}
        looked, item = self._look_at(file)
        # the plan passes over what is at the target, but a command must not
        command = [word for word in item.command if word not in ("--overwrite", "--restart")]
        facts = self.actions.describe(looked, item.preset or "chosen", command)
        resolved.add_automatic({name: one for name, one in list_controls(item).items() if name not in SHOWN_OTHERWISE})
        _, checked = self.find_earlier().follow(looked.request)
        target = checked.target if checked.state == MADE_EARLIER and checked.target else looked.task.target
        facts["place"] = self.locate(target, looked.request.output)
        facts["followed"] = list(map(control_name, checked.followed))
        return facts | describe_item(item) | resolved.describe()

    def describe(self, file: OpenFile) -> dict[str, Any]:
        """Return the findings on a file, with its time and size and the free space. Raises OseDiffError."""
        output = self.folders.choose_output(file["controls"].get("folder") or "").output
        facts = {"free_bytes": shutil.disk_usage(output).free}
        if self.is_sequence(file):
            looked = self.look(file)
            with self.estimates.lend(self.actions.queue) as models:
                planned = Runner(models).plan(looked.task)
            return facts | describe_sequence(looked) | self._estimate(looked.request, planned.seconds, planned.bytes)
        request = self.build_request(file)
        item = self._find(request)
        earlier = ""
        if item.target:
            with arguments_checked():
                request, checked = self.find_earlier().follow(self.name_result(request, file, item))
            with self.estimates.lend(self.actions.queue) as models:
                item, earlier = plan_request(request, models, checked)
        if item.state != "planned":
            return facts | {"state": item.state, "summary": shortened(item.summary, self.folders)}
        return facts | describe_item(item) | self._estimate(request, item.seconds, item.bytes) | {"earlier": earlier}

    def find_earlier(self) -> EarlierResults:
        return EarlierResults(self.folders, self.actions.queue.memory.recall_outputs())

    def build_request(self, file: OpenFile) -> Request:
        """Return the request of a file, without a target. Raises OseDiffError."""
        source = self.folders.readable(file["source"])
        with arguments_checked():
            controls = controls_from(file["controls"])
            request = self.actions.resolve(str(source), controls)
        output = self.folders.choose_output(controls.folder).output / FOLDER
        return replace(request, restore_into=str(output), seconds=float(file.get("seconds") or 0))

    def name_result(self, request: Request, file: OpenFile, item: RestoreItem) -> Request:
        """Return the request with its target, under the typed name and type. item: as found. Raises OseDiffError."""
        if item.target is None:
            raise MediaError(f"{item.name}: {item.summary}")
        controls = controls_from(file["controls"])
        is_image = item.kind == "photo"
        stem, typed_suffix = split_name(controls.name.strip())
        suffix = (controls.image_format if is_image else controls.container) or typed_suffix
        with arguments_checked():
            usual = create_restorer(request).name_result(item).target
        assert usual is not None
        name = self.folders.writable((stem or usual.stem) + (suffix or usual.suffix)).name
        target = shorten_name(usual.with_name(name))
        if not self.folders.serves(target.resolve()):
            raise OutputError(f"{target.parent}: is a link out of the folders of this web UI")
        is_named = bool(stem or suffix) and not target == usual == item.target
        request = replace(request, target=str(target), is_image=is_image, is_named=is_named)
        return request if stem else self.names.choose_target(request)

    def locate(self, target: Path, output: Path | None = None) -> str:
        """Return where a result goes, as seen from an output folder if it is in there. None is the usual one."""
        folder = output or self.folders.output
        return str(target.relative_to(folder) if target.is_relative_to(folder) else target)

    def _estimate(self, request: Request, seconds: float, size: int) -> dict[str, Any]:
        return {"key": request.key, **self.estimates.choose(request, Cost(seconds, size))._asdict()}

    def _find(self, request: Request) -> RestoreItem:
        source = Path(request.source)
        return find_sources(source, request.restore_into, root=self.names.choose_root(source))[0]

    def _look_at(self, file: OpenFile) -> tuple[Looked, RestoreItem]:
        request = self.build_request(file)
        request = self.name_result(request, file, self._find(request))
        item, _ = plan_request(request)
        if item.state != "planned":
            has_subject = item.summary.startswith("--") or Path(item.summary).is_absolute()
            raise OutputError(item.summary if has_subject else f"{item.source.name}: {item.summary}")
        task = create_restorer(request, redoes=True).build_task(item)
        if task.is_image:
            plan = probe(task.source, task.target, scale=task.options.scale, size=task.video.size, overwrite=True)
        elif (planned := Runner().plan(task, estimate=False)).plan:
            plan = planned.plan
        else:
            raise OutputError(planned.reason)
        model = chosen_model(plan, task.options, model=item.model)
        return Looked(request, plan, model, disabled_controls(request, model, plan), task), item


def plan_request(
    request: Request, models: ModelCache | None = None, checked: RestoreItem | None = None
) -> tuple[RestoreItem, str]:
    """Return a file's plan even if it has a result, and what that is. Raises OutputError.

    It is "finished", "damaged" if it lacks video, "other" for other settings, "taken" for a file that is not of this
    source, or "" for none.
    models: for an estimate. checked: the request's item, if `Restorer.check` has seen it already.
    """
    with arguments_checked():
        found = build_item(request)
        checked = checked or create_restorer(request).check(found)
        earlier = ""
        if checked.needs_overwrite:
            earlier = "taken" if checked.state == "failed" else "other"
        elif checked.state == MADE_EARLIER:
            earlier = MADE_EARLIER
        elif checked.is_damaged:
            earlier = "damaged"
        restorer = create_restorer(request, models, redoes=bool(earlier))
        return restorer.plan(found, estimate=models is not None), earlier


def describe_item(item: RestoreItem) -> dict[str, Any]:
    return {
        "state": item.state,
        "kind": item.kind,
        "summary": item.summary,
        "findings": item.findings,
        "controls": list_controls(item),
        "hints": [describe_hint(words, reason) for words, reason in item.suggestions],
    }


def describe_sequence(looked: Looked) -> dict[str, Any]:
    summary = f"image sequence: upscale to {looked.plan.width}x{looked.plan.height}"
    return {"state": "planned", "kind": "video", "summary": summary, "findings": ["image sequence"]}


def list_controls(item: RestoreItem) -> dict[str, Any]:
    """Return the values with which the controls do what is planned."""
    preset = read_preset(item.preset) if item.preset else Preset(NO_PRESET)

    def apply(options: Any) -> Any:
        return replace(options, **{name: value for name, value in item.settings.items() if hasattr(options, name)})

    planned = replace(preset, image=apply(preset.image), video=apply(preset.video), encoding=apply(preset.encoding))
    size = planned.video.size or f"x{planned.image.scale:g}"
    container = item.target.suffix if item.target and item.kind == "video" else ".mp4"
    return settings_of(planned) | {"preset": preset.name, "model": item.model, "size": size, "container": container}


def describe_hint(words: str, reason: str) -> dict[str, Any]:
    """Return a suggestion with the control and the value that follow it. words: a flag, perhaps with a value."""
    flag, _, value = words.partition(" ")
    spec = next(spec for spec in offered_options().values() if spec.flag == flag)
    control = form()[control_name(spec.name)]
    return {
        "text": f"{reason[0].upper()}{reason[1:]}.",
        "action": f"Use {value}" if value else control.label,
        "control": control.name,
        "value": value or spec.bare or True,
    }
