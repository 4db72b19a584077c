"""Drop the example data of a shipped recipe when the command names the user's own."""

import logging
from pathlib import Path
from typing import Any

log = logging.getLogger(__name__)


def drop_placeholders(data: dict[str, Any], overridden: set[str]) -> None:
    """Remove the folders and lists of the table [data] that do not exist. overridden: the keys that --set changes.

    One that exists is the user's own, and stays.
    """
    if "data.lists" not in overridden and "lists" in data:
        data["lists"] = [name for name in data["lists"] if Path(name).exists()]
        if data["lists"]:
            names = " and ".join(data["lists"])
            log.error("note: training also reads %s, which the recipe names; --set 'data.lists=[]' omits them", names)
    for key in ("folder", "clips"):
        if f"data.{key}" not in overridden and key in data and not Path(data[key]).exists():
            log.error("note: the recipe's data.%s, %r, does not exist; training without it", key, data.pop(key))
