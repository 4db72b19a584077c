"""Mark the messages that need no action from the user. Standard library only."""

from typing import Self


class Remark(str):
    """Mark a message as routine: commands print it only with --verbose, and the web UI does not warn of it.

    brief: plain words that commands print in its place otherwise; nothing if empty.
    """

    brief: str

    def __new__(cls, text: str, brief: str = "") -> Self:
        remark = super().__new__(cls, text)
        remark.brief = brief
        return remark


def add_prefix(prefix: str, message: str) -> str:
    """Prepend a label such as "note: ". A remark stays one, and its brief form is unchanged."""
    return Remark(prefix + message, message.brief) if isinstance(message, Remark) else prefix + message
