"""Guard every request: refuse other sites and other users, and end running requests quietly when the server stops."""

import asyncio
import json
import re
from typing import Any

from starlette.requests import HTTPConnection
from starlette.responses import PlainTextResponse, RedirectResponse, Response

from cli.web_ui.access import Access

LOCAL_HOSTS = re.compile(rb"(127\.0\.0\.1|localhost|\[::1\])(:\d+)?", re.IGNORECASE)
HEADERS = [
    (b"content-security-policy", b"default-src 'self'; img-src 'self' data:; object-src 'none'"),
    (b"x-content-type-options", b"nosniff"),
    (b"cache-control", b"no-cache"),  # after an upgrade, old scripts must not meet a new server
]
COOKIE_LIFE_S = 400 * 24 * 3600  # the most that browsers accept
NO_TOKEN = (
    "This web UI is private. Open the address with the token that osediff-video gui printed when it started. "
    "To see it again, run the same command in a terminal. The browser must accept cookies."
)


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
    """Refuse every request without the token, and move a token or a code from the address into a cookie."""

    def __init__(self, app: Any, access: Access) -> None:
        self.app = app
        self.access = access

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        request = HTTPConnection(scope)
        query = request.query_params
        # the code first: it must be used up even where the cookie would do
        has_code = self.access.redeem(query.get("code", ""))
        tokens = query.get("token", ""), request.cookies.get(self.access.cookie, "")
        handler = self.app
        if not (has_code or any(map(self.access.accepts, tokens))):
            is_script = scope["path"].startswith("/api/")
            handler = answer({"error": NO_TOKEN}, 403) if is_script else PlainTextResponse(NO_TOKEN, 403)
        elif scope["path"] == "/" and query.keys() & {"token", "code"}:
            handler = RedirectResponse("./", 303)
            handler.set_cookie(self.access.cookie, self.access.token, COOKIE_LIFE_S, httponly=True, samesite="lax")
        await handler(scope, receive, send)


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
