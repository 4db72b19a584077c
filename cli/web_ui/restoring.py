"""Show what `restore` finds in each open file, and queue the files for it."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from cli.web_ui.actions import Actions, arguments_checked, controls_from
from cli.web_ui.disabled import overridden
from cli.web_ui.facts import settings_of, shortened
from cli.web_ui.form import control_name, form, offered_options
from cli.web_ui.request import NO_PRESET, Request, preset_values
from cli.web_ui.work import create_restorer
from osediff_video import MediaError, OseDiffError, OutputError, Preset, RestoreItem, find_sources, read_preset

FOLDER = "Restored"
OpenFile = dict[str, Any]
"""As the browser sends it: `source`, `controls`, and `fixed`, the controls that count even at their default."""


@dataclass
class Restoring:
    """Apply `restore` to open files. The controls that the user has changed override its choices."""

    actions: Actions

    def describe(self, file: OpenFile) -> dict[str, Any]:
        """Return the findings on a file, the controls as Restore would set them, and hints. Raises OseDiffError."""
        request = self.build_request(file)
        if Path(request.source).is_dir():
            return {"state": "found", "summary": "image sequence: each image on its own; Upscale takes them as a video"}
        # planned for a folder without results, so that the findings do not depend on earlier runs
        (found,) = find_sources(request.source, self.actions.folders.uploads / FOLDER)
        with arguments_checked():
            item = create_restorer(request).plan(found, estimate=False)
        if item.state != "planned":
            return {"state": item.state, "summary": shortened(item.summary, self.actions.folders)}
        return {
            "state": item.state,
            "summary": item.summary,
            "findings": item.findings,
            "controls": list_controls(item),
            "fixed": list(map(control_name, item.settings)),
            # the aspect ratio has a hint of its own
            "hints": [describe_hint(flag, why) for flag, why in item.suggestions if not flag.startswith("--aspect")],
        }

    def add(self, files: Sequence[OpenFile]) -> list[str]:
        """Queue the files, each to be planned when its turn comes, and return the errors."""
        errors = []
        requests: dict[Path, Request] = {}
        for file in files:
            try:
                request = self.build_request(file)
                requests |= dict.fromkeys(self.list_files(Path(request.source)), request)
            except OseDiffError as error:
                errors.append(str(error))
        for item in self.name_results(requests):
            try:
                self.queue_item(item, replace(requests[item.source], source=str(item.source)))
            except OseDiffError as error:
                errors.append(str(error))
        return [shortened(error, self.actions.folders) for error in dict.fromkeys(errors)]

    def list_files(self, source: Path) -> list[Path]:
        """Return a file itself, or the images of a sequence."""
        if not source.is_dir():
            return [source]
        images = (item.source for item in find_sources(source) if item.state == "found")
        return [path for path in images if path.parent == source and self.actions.folders.serves(path.resolve())]

    def name_results(self, requests: dict[Path, Request]) -> Iterator[RestoreItem]:
        """Yield each source with its target. Served files keep their subfolders; dropped ones have none."""
        folders = self.actions.folders
        groups: dict[tuple[str, Path | None], list[Path]] = {}
        for path, request in requests.items():
            root = next((root for root in folders.roots if path.is_relative_to(root)), None)
            if path.is_relative_to(folders.uploads):
                root = None
            groups.setdefault((request.restore_into, root), []).append(path)
        for (output, root), paths in groups.items():
            yield from find_sources(paths, output, root=root)

    def queue_item(self, item: RestoreItem, request: Request) -> None:
        if item.target is None:
            raise MediaError(f"{item.name}: {item.summary}")
        if not self.actions.folders.serves(item.target.resolve()):
            raise OutputError(f"{item.target.parent}: is a link out of the folders of this web UI")
        self.actions.queue.add(replace(request, target=str(item.target), is_image=item.kind == "photo"))

    def build_request(self, file: OpenFile) -> Request:
        """Return the request of a file, without a target. Raises OseDiffError."""
        source = self.actions.folders.readable(file["source"])
        with arguments_checked():
            controls = controls_from(file["controls"])
            request = self.actions.request(str(source), controls)
            request = request.without(overridden(request))
            chosen = list_chosen(request, file.get("fixed", ()))
        output = self.actions.folders.choose_output(controls.folder).output / FOLDER
        return replace(request, restore_into=str(output), chosen=chosen)


def list_chosen(request: Request, fixed: Sequence[str]) -> list[str]:
    """Return the options that the user has set. Raises ValueError."""
    usual = preset_values(request.base)
    values = request.values()
    chosen = [name for name in values if values[name] != usual[name] or control_name(name) in fixed]
    chosen = [name for name in chosen if name not in ("scale", "size")]
    if request.size != "auto":
        chosen.append("scale" if request.scale else "size")
    return chosen


def list_controls(item: RestoreItem) -> dict[str, Any]:
    """Return the values with which the controls do what is planned."""
    preset = read_preset(item.preset) if item.preset else Preset(NO_PRESET)

    def apply(options: Any) -> Any:
        return replace(options, **{name: value for name, value in item.settings.items() if hasattr(options, name)})

    planned = replace(preset, image=apply(preset.image), video=apply(preset.video), encoding=apply(preset.encoding))
    size = planned.video.size or f"x{planned.image.scale:g}"
    return settings_of(planned) | {"preset": preset.name, "model": item.model, "size": size, "container": ".mp4"}


def describe_hint(flag: str, reason: str) -> dict[str, Any]:
    """Return a suggestion with the control and the value that follow it."""
    spec = next(spec for spec in offered_options().values() if spec.flag == flag)
    control = form()[control_name(spec.name)]
    return {
        "text": f"{reason[0].upper()}{reason[1:]}.",
        "action": control.label,
        "control": control.name,
        "value": spec.bare or True,
    }
