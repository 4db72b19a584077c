"""Let only the owner in: by a token in the printed address, and from then on by a cookie."""

import os
import re
import secrets
import time
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

CODE_LIFE_S = 120
"""For a browser to start."""
SECRET = re.compile("[0-9a-f]{48}")


@dataclass(frozen=True)
class Access:
    """Hold the secrets of one web UI in the folder of its queue, where a second start finds them."""

    folder: Path

    @cached_property
    def token(self) -> str:
        """Return the token, which is created at the first start. Raises OSError."""
        file = self.folder / "token"
        with suppress(FileNotFoundError):
            if SECRET.fullmatch(stored := file.read_text(encoding="ascii", errors="replace")):
                return stored
        token = secrets.token_hex(24)
        file.unlink(missing_ok=True)
        with os.fdopen(os.open(file, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "w", encoding="ascii") as stream:
            stream.write(token)
        return token

    @property
    def cookie(self) -> str:
        """Return the name of the cookie. Browsers send it to every port, so each web UI has its own."""
        return f"osediff-{self.folder.name}"

    def accepts(self, token: str) -> bool:
        return secrets.compare_digest(token.encode(errors="replace"), self.token.encode())

    def add_token(self, address: str) -> str:
        return f"{address}/?token={self.token}"

    def add_code(self, address: str) -> str:
        """Return an address that works once, for a browser's command line, which all users see. Raises OSError."""
        codes = self.folder / "codes"
        codes.mkdir(0o700, exist_ok=True)
        for earlier in codes.iterdir():
            if has_expired(earlier):
                earlier.unlink(missing_ok=True)
        code = secrets.token_hex(24)
        (codes / code).touch()
        return f"{address}/?code={code}"

    def redeem(self, code: str) -> bool:
        """Use up a code, and return whether it was valid."""
        if not SECRET.fullmatch(code):
            return False
        file = self.folder / "codes" / code
        is_valid = not has_expired(file)
        try:
            file.unlink()
        except OSError:
            return False
        return is_valid


def has_expired(code: Path) -> bool:
    try:
        return time.time() - code.stat().st_mtime > CODE_LIFE_S
    except OSError:
        return True
