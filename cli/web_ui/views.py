"""Make what the viewer shows: frames of a source, previews, stills, and excerpts that any browser plays."""

import io
import os
import secrets
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import lru_cache
from pathlib import Path
from typing import Any
from urllib.parse import quote

from PIL import Image

from cli.web_ui.actions import Looked, seconds
from cli.web_ui.comparing import find_stabilization, plan_excerpt
from cli.web_ui.controls import Controls
from cli.web_ui.entries import Entry
from cli.web_ui.estimates import Cost, Estimates
from cli.web_ui.facts import estimate_of
from cli.web_ui.folders import Folders
from cli.web_ui.geometry import kept_part
from cli.web_ui.light import describe_light, find_light
from cli.web_ui.queue import Queue, StoppedError
from osediff_video import (
    MediaError,
    OseDiffError,
    Progress,
    VideoOptions,
    VideoPlan,
    browser_clip,
    load_upscaler,
    preview,
    preview_frame,
    read_frame,
)
from osediff_video.job.result_store import find_record
from osediff_video.options.model_labels import label_model
from osediff_video.types.geometry import UPRIGHT, Orientation
from osediff_video.workflow.preview.still import still_as_planned

MOST_VIEWS = 12
LONGEST_PREVIEW_S = 10.0
EXCERPT_S = 3
THUMBNAIL_PX = 160
POSTER_S = 2.0  # many videos begin in black


@dataclass
class Running:
    """Hold the state of a preview that is being made."""

    progress: Progress | None = None
    stopped: bool = False


@dataclass
class Views:
    """Make files for the viewer, one at a time, while the queue waits.

    folder: temporary; holds a folder for each view. previews: those being made, by browser tab.
    """

    folders: Folders
    queue: Queue
    folder: Path
    previews: dict[str, Running] = field(default_factory=dict)
    machine: threading.Lock = field(default_factory=threading.Lock)
    estimates: Estimates = field(default_factory=Estimates)

    @contextmanager
    def new_view(self, kind: str = "clip") -> Iterator[Path]:
        """Yield an empty folder, which is removed on failure; the oldest views of its kind make room."""
        with self.queue.held(), self.machine:
            for old in sorted(self.folder.glob(f"{kind}-*"), key=lambda one: one.stat().st_mtime)[:-MOST_VIEWS]:
                shutil.rmtree(old, ignore_errors=True)
            folder = self.folder / f"{kind}-{secrets.token_hex(16)}"
            folder.mkdir()
            try:
                yield folder
            except BaseException:
                shutil.rmtree(folder, ignore_errors=True)
                raise

    def preview(self, looked: Looked, controls: Controls, client: str) -> dict[str, Any]:
        """Make a preview of the selection; the answer is empty if `stop_preview` ended it. Raises OseDiffError."""
        running = self.previews[client] = Running()
        task = looked.task
        start = controls.start or 0

        def report(progress: Progress) -> None:
            running.progress = progress
            if running.stopped:
                raise StoppedError

        try:
            with self.new_view() as folder:
                made = preview(
                    task.source,
                    folder,
                    model=task.model,
                    options=task.options,
                    video=replace(task.video, strict=False),
                    encoding=task.encoding,
                    at_s=Fraction(seconds(start) or 0),
                    seconds=min(LONGEST_PREVIEW_S, (controls.end or LONGEST_PREVIEW_S) - start),
                    suffix=task.target.suffix,
                    progress=report,
                )
        except StoppedError:
            return {}
        finally:
            self.previews.pop(client, None)
        if made.whole_s:
            key = looked.request.key
            self.estimates.measured[key] = Cost(made.whole_s, made.whole_bytes)
            self.queue.revise(lambda request: made.whole_s if request.key == key else None)
        pair = {
            "before": address(made.before),
            "after": address(made.after),
            "slowdown": float(task.video.slowdown),
            "model": looked.model.name,
            "model_label": label_model(looked.model.name),
            "seconds": made.whole_s,
            "bytes": made.whole_bytes,
        }
        pair["label"] = label_source(looked, made.after)
        return pair | {"video": not task.is_image, "begins": start, "estimate": estimate_of(made)}

    def preview_frame(self, looked: Looked, at_s: float) -> dict[str, Any]:
        """Upscale one frame of a video, or the centre of an image. Raises OseDiffError."""
        task = looked.task
        plan = looked.plan
        shown: dict[str, Any] = {"begins": at_s, "model": looked.model.name}
        shown["model_label"] = label_model(looked.model.name)
        with self.new_view("frame") as folder:
            time_s = Fraction(seconds(at_s) or 0)
            numbers = find_light(task, plan, time_s)
            shown["light"] = describe_light(numbers)
            model = load_upscaler(
                str(task.model), replace(task.options, **numbers), any_factor=bool(task.video.effective_size)
            )
            if isinstance(plan, VideoPlan):
                paths = folder / "before.png", folder / "after.png"
                for path, image in zip(paths, preview_frame(plan, model, time_s), strict=True):
                    Image.fromarray(image).save(path, compress_level=0)  # compressing would add most of a second
                shown["size"] = [round(plan.width * plan.encoder.sample_aspect_ratio), plan.height]
            else:
                made = preview(task.source, folder, model=model, video=task.video, suffix=".bmp")
                paths = made.before, made.after
                shown["label"] = label_source(looked, made.after)
        return shown | {"before": address(paths[0]), "after": address(paths[1])}

    def convert_source(self, source: Path, controls: Controls) -> dict[str, Any]:
        """Convert the selection of a source for a browser that cannot play it. Raises OseDiffError."""
        start = Fraction(seconds(controls.start) or 0)
        length = min(LONGEST_PREVIEW_S, max(EXCERPT_S, (controls.end or 0) - float(start)))
        part = VideoOptions(start_s=start, end_s=start + Fraction(length))
        with self.new_view() as folder:
            return {"after": address(browser_clip(source, folder / "source.mp4", part)), "begins": float(start)}

    def progress(self, client: str) -> dict[str, Any] | None:
        """Return what the preview of a browser tab is doing, and its finished share if that is known."""
        running = self.previews.get(client)
        if running is None:
            return None
        progress = running.progress
        if progress is None:
            return {"text": "Preview: starting", "share": None}
        total = max(progress.total or 0, progress.frames, 1)
        doing = progress.activity or f"frame {progress.frames} of {total}"
        return {"text": f"Preview: {doing}", "share": progress.frames / total}

    def stop_preview(self, client: str) -> None:
        """Stop the preview that a browser tab waits for, if there is one."""
        if running := self.previews.get(client):
            running.stopped = True

    def still(self, looked: Looked, at_s: float, output: str = "") -> dict[str, Any]:
        """Combine the frames around a moment into an image in the output folder. Raises OseDiffError."""
        source = looked.task.source
        if not isinstance(looked.plan, VideoPlan):
            raise MediaError(f"{source.name}: is an image, not a video")
        target = self.folders.choose_output(output).unused(f"{source.stem}_at_{seconds(at_s)}s", ".png")
        with self.new_view() as folder:
            made = still_as_planned(looked.plan, looked.task.options, target, at_s)
            view = address(Path(shutil.copyfile(target, folder / "still.png")))
        summary = f"{made.width}x{made.height}, merged from {made.frames} frames, saved in the output folder"
        return {
            "name": target.name,
            "summary": summary,
            "after": view,
            "download": view,
            "label": "Still",
            "begins": at_s,
        }

    def compare(self, entry: Entry) -> dict[str, Any]:
        """Return what shows a finished job beside its source, or alone if that is gone."""
        request = entry.request
        target = Path(request.target)
        offset, duration = entry.span_s or (float(request.start or 0), 0)
        result = f"result/{entry.identity}"
        shown = {
            "job": entry.identity,
            "name": target.name,
            "summary": entry.summary,
            "download": f"{result}?download",
            "companions": [
                (name, f"{result}/companion?name={quote(os.fsencode(name))}") for name in list_companions(target)
            ],
            "after": address_picture(target) if target.suffix == ".tif" else result,  # which browsers do not read
            "video": not request.is_image,
            "offset": offset,
            "begins": offset,
            "duration": duration,
            "slowdown": float(request.video_options().slowdown),
        }
        if not entry.has_source:
            return shown | {"label": "Result; its source is gone"}
        source = Path(request.source)
        video = request.video_options()
        shown["window"] = kept_part(source, video, self.folder, request.is_image)
        if request.is_image:
            return shown | {"before": f"{address_picture(source)}&rotate={video.rotate or 0}"}
        return shown | {
            "before": f"source/{entry.identity}",
            "is_rotated": bool(video.rotate),
            "is_stabilized": bool(find_stabilization(request)),
        }

    def excerpt(self, entry: Entry, at_s: float) -> dict[str, Any]:
        """Convert a few seconds of a finished job and its source, so that any browser plays them with one view."""
        request = entry.request
        start = Fraction(seconds(at_s) or 0)
        of_result = VideoOptions(start_s=start, end_s=start + EXCERPT_S, deinterlace="off")
        with self.new_view() as folder:
            after = browser_clip(request.target, folder / "after.mp4", of_result)
            if not entry.has_source:
                return {"after": address(after)}
            of_source, ahead_s = plan_excerpt(request, start, EXCERPT_S, self.folder)
            before = browser_clip(request.source, folder / "before.mp4", of_source)
        return {"before": address(before), "after": address(after), "offset": float(ahead_s)}


def address(path: Path) -> str:
    """Return the address of a file of a view."""
    return f"view/{path.parent.name}/{path.name}"


def list_companions(result: Path) -> list[str]:
    """Return the names of the files that were written beside a result, and are still there."""
    record = find_record(result)
    return [name for name in record.companions if result.with_name(name).is_file()] if record else []


def address_picture(path: Path) -> str:
    """Return the address of an image as a JPEG."""
    return f"picture?path={quote(os.fsencode(path))}&large"


def label_source(looked: Looked, result: Path) -> str:
    """Return the caption of the source in a preview, which of a large image shows only the centre."""
    if not looked.request.is_image:
        return "Source"
    with Image.open(result) as image:
        return "Source" if image.size == (looked.plan.width, looked.plan.height) else "Source, centre crop"


def read_poster(path: Path) -> bytes:
    """Return the thumbnail of a file in the list; a black one if it cannot be read."""
    for at_s in (POSTER_S, 0.0):
        with suppress(OseDiffError):
            return picture_of(path, path.stat().st_mtime_ns, at_s, False)
    data = io.BytesIO()
    Image.new("RGB", (4, 3)).save(data, "JPEG")
    return data.getvalue()


@lru_cache(maxsize=64)
def picture_of(
    path: Path,
    changed_ns: int,  # noqa: ARG001 - part of the cache key
    at_s: float,
    large: bool,
    turn: Orientation = UPRIGHT,
) -> bytes:
    """Return a frame as JPEG, at full resolution or as a thumbnail. Raises OseDiffError."""
    image = Image.fromarray(turn(read_frame(path, at_s)))
    if not large:
        image.thumbnail((THUMBNAIL_PX, THUMBNAIL_PX))
    data = io.BytesIO()
    image.save(data, "JPEG", quality=95, subsampling=0)
    return data.getvalue()
