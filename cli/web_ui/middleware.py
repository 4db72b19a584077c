"""Guard every request: refuse other sites and other users, and end running requests quietly when the server stops."""

import asyncio
import json
import re
from typing import Any

from starlette.requests import HTTPConnection
from starlette.responses import HTMLResponse, Response

from cli.web_ui.access import Access

LOCAL_HOSTS = re.compile(rb"(127\.0\.0\.1|localhost|\[::1\])(:\d+)?", re.IGNORECASE)
HEADERS = [
    (b"content-security-policy", b"default-src 'self'; img-src 'self' data:; object-src 'none'"),
    (b"x-content-type-options", b"nosniff"),
    (b"cache-control", b"no-cache"),  # after an upgrade, old scripts must not meet a new server
]
PUBLIC = ("/static/entrance.js", "/static/access.js")
NO_TOKEN = (
    "This web UI is private. Open the address with the token that osediff-video gui printed when it started. "
    "To see it again, run the same command in a terminal. The browser must accept cookies."
)
ENTRANCE = """<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="dark">
<title>osediff-video</title>
<link rel="icon" href="data:,">
<script type="module" src="{top}static/entrance.js"></script>
<body data-name="{name}" data-token="{token}"><p hidden>{message}</p></body>
</html>
"""


def answer(values: Any, status: int = 200) -> Response:
    """Return JSON in ASCII, which also carries file names that are not valid UTF-8."""
    return Response(json.dumps(values), status, media_type="application/json")


def refusal(headers: dict[bytes, bytes], is_local: bool) -> Response | None:
    """Return the answer to a request that another site makes; None for one of the web UI itself."""
    if is_local and not LOCAL_HOSTS.fullmatch(headers.get(b"host", b"")):  # against DNS rebinding
        return answer({"error": "this web UI answers to localhost only; a proxy has to send that as Host"}, 400)
    site, origin = headers.get(b"sec-fetch-site"), headers.get(b"origin")  # "null" is another origin too
    is_crossed = site == b"cross-site" and headers.get(b"sec-fetch-mode") != b"navigate"
    # a proxy may rewrite Host; a page of another site can set neither of the other two headers
    hosts = headers.get(b"host"), headers.get(b"x-forwarded-host", b"").partition(b",")[0] or None
    if is_crossed or (origin and site != b"same-origin" and origin.partition(b"://")[2] not in hosts):
        text = "requests from other sites are refused; a proxy has to keep Host, or to set X-Forwarded-Host"
        return answer({"error": text}, 403)
    return None


class SameOriginOnly:
    """Refuse requests that pages of other sites make, and tell the browser to load nothing from outside."""

    def __init__(self, app: Any, is_local: bool = False) -> None:
        self.app, self.is_local = app, is_local

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] != "http":
            await self.app(scope, receive, send)
            return
        if refused := refusal({name.lower(): value for name, value in scope["headers"]}, self.is_local):
            await refused(scope, receive, send)
            return

        async def send_with_headers(message: Any) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [*message.get("headers", []), *HEADERS]
            await send(message)

        await self.app(scope, receive, send_with_headers)


class OwnerOnly:
    """Refuse every request without the token or the cookie, and give both to a browser with the token or a code."""

    def __init__(self, app: Any, access: Access) -> None:
        self.app = app
        self.access = access

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        await self.choose_handler(HTTPConnection(scope))(scope, receive, send)

    def choose_handler(self, request: HTTPConnection) -> Any:
        access = self.access
        path = request.scope["path"]
        has_token = access.is_token(request.query_params.get("token", ""))
        if path == "/" and (has_token or access.redeem(request.query_params.get("code", ""))):
            response = self.build_entrance(path, access.token)
            response.set_cookie(access.name, access.session, httponly=True, samesite="lax")
            return response
        if has_token or access.is_session(request.cookies.get(access.name, "")) or path in PUBLIC:
            return self.app
        if path.startswith("/api/"):
            return answer({"error": NO_TOKEN, "sign_in": access.name}, 403)
        return self.build_entrance(path)

    def build_entrance(self, path: str, token: str = "") -> Response:
        """Return the page that stores the token, or that signs in with a stored one."""
        top = "../" * (path.count("/") - 1)  # a proxy may add a prefix
        text = ENTRANCE.format(top=top, name=self.access.name, token=token, message=NO_TOKEN)
        return HTMLResponse(text, 200 if token else 403, {"cache-control": "no-store"})


class QuietStop:
    """Answer a request that Ctrl-C cancels, for which the server would print a traceback."""

    def __init__(self, app: Any) -> None:
        self.app = app

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        has_begun = False

        async def send_and_note(message: Any) -> None:
            nonlocal has_begun
            has_begun = True
            await send(message)

        try:
            await self.app(scope, receive, send_and_note)
        except asyncio.CancelledError:
            if scope["type"] == "http" and not has_begun:
                await answer({"error": "The server has stopped."}, 503)(scope, receive, send)
