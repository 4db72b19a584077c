"""Make the one plan of an open file, which its settings, its preview and its job share."""

import shutil
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import Any

from cli.web_ui.actions import (
    Actions,
    Looked,
    arguments_checked,
    seconds,
    split_name,
)
from cli.web_ui.controls import Resolved, controls_from
from cli.web_ui.disabled import disabled_controls
from cli.web_ui.earlier import FOLDER, EarlierResults
from cli.web_ui.entries import OPEN
from cli.web_ui.estimates import Cost, Estimates
from cli.web_ui.facts import shortened
from cli.web_ui.findings import describe_item, describe_sequence, list_controls, name_earlier, warn_of_unused_size
from cli.web_ui.folders import Folders
from cli.web_ui.form import control_name, form
from cli.web_ui.light import describe_light, find_light
from cli.web_ui.naming import Names
from cli.web_ui.request import Request
from cli.web_ui.work import build_item, create_restorer
from osediff_video import (
    MADE_EARLIER,
    MediaError,
    ModelCache,
    OutputError,
    RestoreItem,
    Runner,
    VideoOptions,
    chosen_model,
    find_sources,
    probe,
)
from osediff_video.files.target import shorten_name

SHOWN_OTHERWISE = ("model", "size", "crf", "preset", "container")
"""Controls that keep the user's Auto, and show beside it what that stands for."""

ROTATION = control_name("rotate")

OpenFile = dict[str, Any]
"""As the browser sends it: `source`, and the user's values as `controls`. `failed` says that its findings have.

`inherits` lists the controls that may be set by an earlier result; without it, all may.
"""


@dataclass(frozen=True)
class Settled:
    """Hold a request whose settings no longer depend on earlier results.

    request: at its own target. job, checked: as `EarlierResults.follow` returns them.
    inherited: the values that it has from an earlier result, by control.
    """

    request: Request
    job: Request
    checked: RestoreItem
    inherited: dict[str, Any]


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
            finished = self.actions.find_finished(looked, controls_from(file["controls"]))
            facts["is_finished"] = bool(finished)
            facts["light"] = self._find_light(looked, file)
            place = self.locate(finished or looked.task.target, looked.request.output)
            return facts | describe_sequence(looked) | resolved.describe() | {"hints": [hint], "place": place}
        looked, item, settled = self._look_at(file)
        # the plan passes over what is at the target, but a command must not
        command = [word for word in item.command if word not in ("--overwrite", "--restart")]
        facts = self.actions.describe(looked, item.preset or "chosen", command)
        facts["light"] = self._find_light(looked, file)
        if looked.task.is_image:
            resolved.values["crop"] = looked.task.video.crop or ""
        resolved.add_earlier(settled.inherited)
        resolved.add_automatic({name: one for name, one in list_controls(item).items() if name not in SHOWN_OTHERWISE})
        facts["place"] = self.locate(looked.task.target, settled.request.output)
        facts["is_finished"] = settled.checked.state == MADE_EARLIER
        facts["followed"] = list(map(control_name, settled.checked.followed))
        facts["inherited"] = list(settled.inherited)
        facts["warnings"] += warn_of_unused_size(looked.request, item)
        return facts | describe_item(item) | resolved.describe()

    def describe(self, file: OpenFile) -> dict[str, Any]:
        """Return the findings on a file, with its time and size and the free space. Raises OseDiffError."""
        output = self.folders.choose_output(file["controls"].get("folder") or "").output
        facts: dict[str, Any] = {"free_bytes": shutil.disk_usage(output).free}
        if self.is_sequence(file):
            looked = self.look(file)
            is_finished = self.actions.find_finished(looked, controls_from(file["controls"]))
            facts["earlier"] = MADE_EARLIER if is_finished else ""
            with self.estimates.lend(self.actions.queue) as models:
                planned = Runner(models).plan(looked.task)
            return facts | describe_sequence(looked) | self._estimate(looked.request, planned.seconds, planned.bytes)
        request = self.build_request(file)
        item = self._find(request)
        earlier = ""
        if item.target:
            settled = self.settle(request, file, item, self.find_earlier())
            request = settled.job
            with self.estimates.lend(self.actions.queue) as models:
                item, earlier = self._plan(settled, models)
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

    def _name_result(self, request: Request, file: OpenFile, item: RestoreItem, results: EarlierResults) -> Request:
        """Return the request with its target, under the typed name and type. item: as found. Raises OseDiffError."""
        if item.target is None:
            raise MediaError(f"{item.name}: {item.summary}")
        typed = file["controls"]  # no preset sets these
        is_image = item.kind == "photo"
        stem, typed_suffix = split_name(str(typed.get("name") or "").strip())
        suffix = str(typed.get("image_format" if is_image else "container") or typed_suffix)
        with arguments_checked():
            usual = results.open_restorer(request).name_result(item).target
        assert usual is not None
        name = self.folders.writable((stem or usual.stem) + (suffix or usual.suffix)).name
        target = shorten_name(usual.with_name(name))
        if not self.folders.serves(target.resolve()):
            raise OutputError(f"{target.parent}: is a link out of the folders of this web UI")
        is_named = bool(stem or suffix) and not target == usual == item.target
        request = replace(request, target=str(target), is_image=is_image, is_named=is_named)
        return request if stem else self.names.choose_target(request)

    def settle(self, request: Request, file: OpenFile, item: RestoreItem, results: EarlierResults) -> Settled:
        """Name a result, and make an earlier one's corrections chosen options, which a job has under any name.

        item: as found. Raises OseDiffError.
        """
        allowed = {*file.get("inherits", form())} - file["controls"].keys()
        if item.kind == "photo" and request.crop and "crop" not in file["controls"]:  # a preset's is for videos
            file = file | {"controls": file["controls"] | {"crop": ""}}
            request = self.build_request(file)
        request = self._name_result(request, file, item, results)
        with arguments_checked():
            job, checked = results.follow(request)
            corrections = results.recall_corrections(job, checked)
            if ROTATION in corrections.keys() - allowed:  # it was removed, and the crop has to turn back
                upright = replace(job, options={**job.options, "rotate": "none"}, chosen=[*job.chosen, "rotate"])
                corrections = results.recall_corrections(upright, checked) | {ROTATION: corrections[ROTATION]}
            inherited = {name: value for name, value in corrections.items() if name in allowed}
            if corrections:
                completed = self.build_request(file | {"controls": file["controls"] | inherited})
                request = replace(
                    completed, target=request.target, is_image=request.is_image, is_named=request.is_named
                )
                job, checked = results.follow(replace(request, keeps_corrections=False))
        return Settled(request, replace(job, keeps_corrections=False), checked, inherited)

    def locate(self, target: Path, output: Path | None = None) -> str:
        """Return where a result goes, as seen from an output folder if it is in there. None is the usual one."""
        folder = output or self.folders.output
        return str(target.relative_to(folder) if target.is_relative_to(folder) else target)

    def _find_light(self, looked: Looked, file: OpenFile) -> dict[str, Any]:
        start_s = Fraction(seconds(float(file["controls"].get("start") or 0)) or 0)
        return describe_light(find_light(looked.task, looked.plan, start_s))

    def _estimate(self, request: Request, time_s: float, size: int) -> dict[str, Any]:
        return {"key": request.key, **self.estimates.choose(request, Cost(time_s, size))._asdict()}

    def _find(self, request: Request) -> RestoreItem:
        source = Path(request.source)
        return find_sources(source, request.restore_into, root=self.names.choose_root(source))[0]

    def _look_at(self, file: OpenFile) -> tuple[Looked, RestoreItem, Settled]:
        request = self.build_request(file)
        settled = self.settle(request, file, self._find(request), self.find_earlier())
        request = settled.job
        item, _ = self._plan(settled)
        if item.state != "planned":
            has_subject = item.summary.startswith("--") or Path(item.summary).is_absolute()
            raise OutputError(item.summary if has_subject else f"{item.source.name}: {item.summary}")
        task = create_restorer(request, redoes=True).build_task(item)
        if task.is_image:
            video = VideoOptions(size=task.video.size, rotate=task.video.rotate, crop=task.video.crop)
            plan = probe(task.source, task.target, scale=task.options.scale, video=video, overwrite=True)
        elif (planned := Runner().plan(task, estimate=False)).plan:
            plan = planned.plan
        else:
            raise OutputError(planned.reason)
        model = chosen_model(plan, task.options, model=item.model)
        return Looked(request, plan, model, disabled_controls(request, model, plan), task), item, settled

    def _plan(self, settled: Settled, models: ModelCache | None = None) -> tuple[RestoreItem, str]:
        """Return a file's plan even if it has a result, and what that is. models: for an estimate."""
        job = settled.job
        earlier = name_earlier(settled.checked)
        # a job that replaces another in the queue, or gets a second name, does not go on with its repairs
        rivals = (one.request for one in self.actions.queue.listed() if one.state in OPEN)
        has_rival = any(one.target == job.target and one.key != job.key for one in rivals)
        with arguments_checked():
            restorer = create_restorer(job, models, redoes=bool(earlier) or has_rival)
            return restorer.plan(build_item(job), estimate=models is not None), earlier
