"""Map the addresses of the web UI to its actions."""

import mimetypes
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote

from anyio import to_thread
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect, Request
from starlette.responses import FileResponse, PlainTextResponse, Response
from starlette.routing import BaseRoute, Mount, Route
from starlette.staticfiles import StaticFiles

from cli.web_ui import uploads
from cli.web_ui.access import Access
from cli.web_ui.actions import STATIC, Actions
from cli.web_ui.browsing import describe_folder, open_path
from cli.web_ui.controls import controls_from
from cli.web_ui.entries import Entry
from cli.web_ui.facts import BROWSER_VIDEOS, setup_facts, shortened
from cli.web_ui.form import PREFIX
from cli.web_ui.middleware import OwnerOnly, QuietStop, SameOriginOnly, answer
from cli.web_ui.models import Models, list_prefilter_files
from cli.web_ui.planning import Planner
from cli.web_ui.queue_facts import count_jobs
from cli.web_ui.restoring import Start
from cli.web_ui.views import Views, list_companions, picture_of, read_poster
from cli.web_ui.waits import Waits
from osediff_video import OseDiffError
from osediff_video.job.companions.finding import TRACK_FOLDERS
from osediff_video.options.parsing import parse_rotation
from osediff_video.types.geometry import ROTATIONS

NO_REPORT = "There is nothing to show: the results in this output folder were moved or deleted."
OF_LIVE_FRAME = {"keep_rotation": False, "strict": False}  # it is shown upright, and is not encoded
Body = dict[str, Any]


def build_app(actions: Actions, views: Views, is_local: bool, access: Access | None) -> Starlette:
    """Return the web application. is_local: it listens to this machine only. access: None lets everybody in."""
    mimetypes.add_type("text/javascript", ".js")  # the Windows registry may say text/plain, which browsers do not run

    def refuse(request: Request, error: Exception) -> Response:
        text = f"{error.strerror}: {error.filename or 'disk error'}" if isinstance(error, OSError) else str(error)
        status = 404 if request.method == "GET" else 200  # for the UI, a refusal is an ordinary answer
        return answer({"error": shortened(text, actions.folders)}, status)

    routes = [*api_routes(actions, views, is_local), *file_routes(actions, views)]
    app = Starlette(routes=routes, exception_handlers=dict.fromkeys((OseDiffError, OSError, ValueError), refuse))
    if access:
        app.add_middleware(OwnerOnly, access=access)
    app.add_middleware(SameOriginOnly, is_local=is_local)
    app.add_middleware(QuietStop)
    return app


def post(path: str, action: Callable[[Body], Any]) -> Route:
    """Return a route that calls `action` in a thread with the JSON body and the parameters of the path."""

    async def endpoint(request: Request) -> Response:
        body = await request.json() | request.path_params
        return answer(await to_thread.run_sync(action, body, abandon_on_cancel=True) or {})  # Ctrl-C does not wait

    return Route(f"/api/{path}", endpoint, methods=["POST"])


def api_routes(actions: Actions, views: Views, is_local: bool) -> list[BaseRoute]:
    """Return the routes that answer in JSON. is_local: the browser runs on this machine."""
    models = Models()
    planner = Planner(actions)
    waits = Waits()

    def status(request: Request) -> Response:
        client = request.query_params.get("client", "")
        progress = {"preview": views.progress(client), "wait": waits.describe(client), "downloads": models.progress()}
        report = actions.queue.reports.link_latest()
        return answer({"jobs": actions.listed(is_local), "report": report} | count_jobs(actions.queue) | progress)

    def setup(_: Request) -> Response:
        remembered = actions.queue.memory.recall_settings()
        companions = {"companion_suffixes": uploads.COMPANIONS, "subtitle_folders": TRACK_FOLDERS}
        return answer(setup_facts(actions.folders, uploads.LARGEST_BYTES) | companions | {"remembered": remembered})

    async def upload(request: Request) -> Response:
        query = request.query_params
        modified_ms = int(query["modified"]) if "modified" in query else None
        folder = actions.folders.uploads
        try:
            path = await uploads.receive(folder, query["name"], request.stream(), modified_ms, query.get("beside", ""))
        except ClientDisconnect:
            return Response(status_code=400)
        return answer({"source": str(path)})

    def open_source(body: Body) -> Body:
        with waits.reporting(body.get("client", "")) as report:
            return open_path(actions.folders, body["source"], bool(body.get("as_photos")), report)

    def save_preset(body: Body) -> Body:
        return actions.save_preset(body["name"], controls_from(body["controls"]), bool(body.get("overwrite")))

    return [
        Route("/api/setup", setup),
        post("remember", lambda body: actions.remember(body["settings"], body["output"])),
        Route("/api/status", status),
        Route("/api/upload", upload, methods=["POST"]),
        post("upload/orphans", lambda body: {"names": uploads.list_orphans(actions.folders.uploads, body["paths"])}),
        Route("/api/models", lambda request: answer(models.listed(find_gpu="gpu" in request.query_params))),
        Route("/api/models/activities", lambda _: answer(models.activities())),
        post("models/pull", lambda body: models.pull(body["name"], bool(body.get("wait", True)))),
        post("models/stop", lambda body: models.stop(body["name"])),
        Route("/api/prefilters", lambda _: answer({"files": list_prefilter_files(actions.folders)})),
        post("presets", save_preset),
        post("folder", lambda body: describe_folder(actions.folders, body["path"])),
        post("output", lambda body: {"path": str(actions.folders.choose_output(body["path"], create=True).output)}),
        post("output/check", lambda body: {"is_ready": actions.folders.can_write_to(body["path"])}),
        post("sample", lambda _: {"source": str(actions.sample())}),
        post("open", open_source),
        post("settings", lambda body: actions.check(body["controls"])),
        *list_view_routes(actions, views, planner),
        post("plan", planner.inspect),
        post("findings", planner.describe),
        *list_queue_routes(actions, planner, waits, is_local),
    ]


def list_queue_routes(actions: Actions, planner: Planner, waits: Waits, is_local: bool) -> list[BaseRoute]:
    """Return the routes that change the queue."""
    queue = actions.queue

    def jobs() -> Body:
        return {"jobs": actions.listed(is_local)} | count_jobs(actions.queue)

    def restore(body: Body) -> Body:
        with waits.reporting(body.get("client", "")) as report, queue.adding(bool(body.get("paused"))) as batch:
            added = Start(planner, body["earlier"], report, batch).add(body["files"], body.get("skipped", ()))
        return added | {"paused": bool(batch.paused_with)} | jobs()

    def act(body: Body) -> Body:
        actions.act(actions.queue.find_number(body["job"]), body["action"], is_local)
        return jobs()

    def act_on_all(action: Callable[[], None]) -> Body:
        action()
        return jobs()

    return [
        post("restore", restore),
        post("queue/pause", lambda _: act_on_all(queue.pause_all)),
        post("queue/resume", lambda _: act_on_all(queue.resume_all)),
        post("queue/cancel", lambda _: act_on_all(queue.cancel_all)),
        post("queue/cancel-waiting", lambda _: act_on_all(partial(queue.cancel_all, ("waiting",)))),
        post("queue/retry", lambda _: act_on_all(queue.retry_cancelled)),
        post("queue/clear", lambda _: act_on_all(queue.clear)),
        post("queue/{job}/{action}", act),
    ]


def list_view_routes(actions: Actions, views: Views, planner: Planner) -> list[BaseRoute]:
    """Return the routes that make something for the viewer."""

    def preview(body: Body) -> Body:
        return views.preview(planner.look(body), controls_from(body["controls"]), body["client"])

    def preview_frame(body: Body) -> Body:
        upright = body["controls"] | {PREFIX + name: value for name, value in OF_LIVE_FRAME.items()}
        return views.preview_frame(planner.look(body | {"controls": upright}), float(body.get("at") or 0))

    def convert_source(body: Body) -> Body:
        return views.convert_source(actions.folders.readable(body["source"]), controls_from(body["controls"]))

    def still(body: Body) -> Body:
        return views.still(planner.look(body), body["at"], controls_from(body["controls"]).folder)

    return [
        post("preview", preview),
        post("preview/frame", preview_frame),
        post("preview/stop", lambda body: views.stop_preview(body["client"])),
        post("excerpt", convert_source),
        post("still", still),
        post("queue/{job}/compare", lambda body: views.compare(find_finished(actions, body))),
        post("queue/{job}/excerpt", lambda body: views.excerpt(find_finished(actions, body), body["at"])),
    ]


def file_routes(actions: Actions, views: Views) -> list[BaseRoute]:
    """Return the routes of the UI itself, frames, previews, and the sources and results of finished jobs."""

    def picture(request: Request) -> Response:
        query = read_query(request)
        path = actions.folders.readable(query.get("path", ""))
        if "poster" in query:
            return Response(read_poster(path), media_type="image/jpeg")
        turn = ROTATIONS[parse_rotation(query.get("rotate", "0"))]
        data = picture_of(path, path.stat().st_mtime_ns, float(query.get("at", 0)), "large" in query, turn)
        return Response(data, media_type="image/jpeg")

    def video(request: Request) -> Response:
        path = actions.folders.readable(read_query(request).get("path", ""))
        # the served folders may hold documents too
        return send(path) if path.suffix.lower() in BROWSER_VIDEOS else Response(status_code=404)

    def result(request: Request) -> Response:
        path = Path(find_finished(actions, request.path_params).request.target)
        return send(path, path.name if "download" in request.query_params else None)

    def companion(request: Request) -> Response:
        target = Path(find_finished(actions, request.path_params).request.target)
        name = read_query(request).get("name", "")
        return send(target.with_name(name), name) if name in list_companions(target) else Response(status_code=404)

    def source(request: Request) -> Response:
        return send(actions.folders.readable(find_finished(actions, request.path_params).request.source))

    def report(request: Request) -> Response:
        key = request.path_params["key"]
        address = unquote(request.scope["raw_path"].decode("latin-1"), errors="surrogateescape")
        path = actions.queue.reports.find_part(key, address.partition(f"/{key}/")[2])
        return send(path) if path else PlainTextResponse(NO_REPORT, 404)

    return [
        Route("/report/{key}/{name:path}", report),
        Route("/", lambda _: send(STATIC / "index.html")),
        Route("/picture", picture),
        Route("/video", video),
        Route("/result/{job}", result),
        Route("/result/{job}/companion", companion),
        Route("/source/{job}", source),
        Mount("/view", StaticFiles(directory=views.folder)),
        Mount("/static", StaticFiles(directory=STATIC)),
    ]


def find_finished(actions: Actions, parameters: Body) -> Entry:
    """Return the job that an address names, if it has a result. Raises OutputError."""
    return actions.finished(actions.queue.find_number(parameters["job"]))


def read_query(request: Request) -> dict[str, str]:
    """Return the parameters of an address, keeping bytes of a file name that are not UTF-8."""
    query = request.scope["query_string"].decode("latin-1")
    return dict(parse_qsl(query, keep_blank_values=True, errors="surrogateescape"))


def send(path: Path, download_as: str | None = None) -> Response:
    """Return a file; an image sequence is a folder and cannot be sent."""
    name = download_as and re.sub("[\ud800-\udfff]", "_", download_as)  # bytes of a name that are not UTF-8
    return FileResponse(path, filename=name) if path.is_file() else Response(status_code=404)
