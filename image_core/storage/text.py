"""Read text files, which are UTF-8 with or without a byte order mark, and parse TOML."""

import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

MAX_BYTES = 16 << 20
"""Longer than any list or settings that people write."""

NOT_UTF8 = "not UTF-8 text; save it as UTF-8"


def read_text(path: Path) -> str:
    """Return the text of a file, with all line endings as newlines.

    Raises OSError, and ValueError for a file that is too long or not UTF-8. The caller adds the name of the file.
    """
    try:
        with path.open(encoding="utf-8-sig") as file:
            text = file.read(MAX_BYTES + 1)
    except UnicodeDecodeError as error:
        raise ValueError(NOT_UTF8) from error
    if "\0" in text:  # UTF-16 without a byte order mark can be valid UTF-8
        raise ValueError(NOT_UTF8)
    if len(text) > MAX_BYTES:
        raise ValueError(f"longer than {MAX_BYTES >> 20} MiB, which no such file is")
    return text


def parse_toml(text: str, parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    """Return the values of a TOML text. Raises ValueError; for a syntax error, it is a TOMLDecodeError."""
    try:
        return tomllib.loads(text, parse_float=parse_float)
    except tomllib.TOMLDecodeError:
        raise
    except RecursionError:
        raise ValueError("nested too deeply; remove some brackets") from None
    except (ValueError, ArithmeticError) as error:  # the limits of int and Decimal
        raise ValueError("a number has too many digits; shorten it") from error
