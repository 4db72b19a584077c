"""Let only the owner in: by a lasting token, which a browser exchanges for a cookie that ends with the process.

Browsers send a cookie to every port of a host, and other users see command lines. So neither holds the token.
"""

import hashlib
import html
import os
import re
import secrets
import time
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

CODE_LIFE_S = 120
"""For a browser to start."""
SECRET = re.compile("[0-9a-f]{64}")
"""The shorter tokens of earlier releases were cookies, so other servers may know them. They are replaced."""
REDIRECT = """<!doctype html>
<meta http-equiv="refresh" content="0; url={0}">
<title>osediff-video</title>
<a href="{0}">Open the web UI</a>
"""


def create_secret() -> str:
    return secrets.token_hex(32)


@dataclass(frozen=True)
class Access:
    """Hold the secrets of one web UI. folder: of its queue, where a second start finds them. session: the cookie."""

    folder: Path
    session: str = field(default_factory=create_secret)

    @cached_property
    def token(self) -> str:
        """Return the token, which is created at the first start. Raises OSError."""
        file = self.folder / "token"
        with suppress(FileNotFoundError):
            if SECRET.fullmatch(stored := file.read_text(encoding="ascii", errors="replace")):
                return stored
        token = create_secret()
        file.unlink(missing_ok=True)
        write_private(file, token)
        return token

    @property
    def name(self) -> str:
        """Return the name under which a browser keeps the cookie and the token. Each web UI has its own."""
        return derive_name(self.token)

    def is_token(self, given: str) -> bool:
        return is_equal(given, self.token)

    def is_session(self, given: str) -> bool:
        return is_equal(given, self.session)

    def add_token(self, address: str) -> str:
        return f"{address}/?token={self.token}"

    def write_redirect(self, address: str) -> str:
        """Write a private file that leads a browser into the web UI once, and return its path. Raises OSError."""
        codes = self.folder / "codes"
        codes.mkdir(0o700, exist_ok=True)
        for earlier in filter(has_expired, codes.iterdir()):
            self.redeem(earlier.name)
        code = create_secret()
        (codes / code).touch()
        file = locate_redirect(code)
        write_private(file, REDIRECT.format(html.escape(f"{address}/?code={code}")))
        return str(file)

    def redeem(self, code: str) -> bool:
        """Use up a code, remove the file that holds it, and return whether it was valid."""
        if not SECRET.fullmatch(code):
            return False
        file = self.folder / "codes" / code
        is_valid = not has_expired(file)
        try:
            file.unlink()
        except OSError:
            return False
        with suppress(OSError):
            locate_redirect(code).unlink()
        return is_valid

    def revoke_codes(self) -> None:
        """Remove the codes that no browser has used, with their files."""
        for file in self.folder.glob("codes/*"):
            self.redeem(file.name)


def derive_name(secret: str) -> str:
    return f"osediff-{hashlib.sha256(secret.encode()).hexdigest()[:16]}"


def locate_redirect(code: str) -> Path:
    """Return a path in the home folder itself: Ubuntu's browsers are snaps, which cannot read its hidden folders."""
    return Path.home() / f"{derive_name(code)}.html"


def is_equal(given: str, secret: str) -> bool:
    return secrets.compare_digest(given.encode(errors="replace"), secret.encode())


def write_private(file: Path, text: str) -> None:
    """Create a file that only its owner can read. Raises OSError."""
    with os.fdopen(os.open(file, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "w", encoding="utf-8") as stream:
        stream.write(text)


def has_expired(code: Path) -> bool:
    try:
        return time.time() - code.stat().st_mtime > CODE_LIFE_S
    except OSError:
        return True
