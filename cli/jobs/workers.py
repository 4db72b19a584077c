"""Let workers do what `osediff-video upscale` asks for, and tell of it."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

from cli.jobs.interrupt import what_is_kept
from cli.printing import say
from image_core.options import UpscaleOptions
from osediff_video.farm.options import FarmOptions
from osediff_video.options import Order

if TYPE_CHECKING:
    from osediff_video.run import Result


def by_workers(
    orders: list[Order],
    images: UpscaleOptions,
    farm: FarmOptions,
    as_json: bool,
    on_done: list[str] | None,
    *,
    model: str,
    device: str,
    precision: Any,
    engine: Any,
) -> int:
    """Let workers upscale the videos; return how many failed. Raises OseDiffError where no worker can work."""
    from cli.jobs.progress import JsonTeller, Teller, is_well_done
    from osediff_video.farm.batch import upscale_batch
    from osediff_video.farm.driver import Tell
    from osediff_video.farm.worker import ModelChoice

    allow_damaged = any(order.options.allow_damaged for order in orders)
    kind, failed = JsonTeller if as_json else Teller, []
    batch = kind(orders[0].source if len(orders) == 1 else Path(f"{len(orders)} videos"))
    tellers = {order.source: kind(order.source) for order in orders}

    def told(source: Path, result: "Result") -> None:
        batch.end()
        if not is_well_done(tellers[source], result, allow_damaged, on_done):
            failed.append(source)

    def refused(source: Path, message: str) -> None:
        batch.end()
        tellers[source].failed(message)
        failed.append(source)

    def noted(sentence: str) -> None:
        batch.end()
        batch.line(sentence)

    tell = Tell(lambda source, plan: tellers[source].planned(plan), batch.progress, told, refused, noted)
    choice = ModelChoice(model, images, device, precision, engine)
    try:
        upscale_batch(orders, choice, farm, tell=tell)
    except KeyboardInterrupt:
        batch.end()
        say(f"stopped{what_is_kept(orders)}")
        raise SystemExit(1) from None
    return len(failed)
