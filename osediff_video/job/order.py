"""Store what a user asked for, so that the result can be put together without asking again."""

from dataclasses import asdict, replace
from fractions import Fraction
from pathlib import Path
from typing import Any, get_args

from osediff_video.migrations.jobs import migrate_order
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order

FIELDS = VideoOptions.__dataclass_fields__
FRACTIONS = [name for name, field in FIELDS.items() if Fraction in (field.type, *get_args(field.type))]


def order_values(order: Order) -> dict[str, Any]:
    """Return what makes the plan of a video in JSON's types: not where the result goes, which may change."""
    options = asdict(order.options)
    for name in FRACTIONS:
        options[name] = None if options[name] is None else str(options[name])
    encoding = asdict(order.encoding)
    values = {"source": str(order.source), "scale": order.scale, "encoding": encoding, "options": options}
    return values | {"keeps_private": order.keeps_private}


def order_from(stored: dict[str, Any], target: Path) -> Order:
    """Return the order that `order_values` described, for a result. Raises KeyError, TypeError, ValueError."""
    values = migrate_order(stored)
    options = values["options"]
    for name in FRACTIONS:
        options[name] = None if options[name] is None else Fraction(options[name])
    encoding = Encoding(**values["encoding"])
    order = Order(Path(values["source"]), target, values["scale"], encoding, VideoOptions(**options))
    return replace(order, keeps_private=stored.get("keeps_private", False))
