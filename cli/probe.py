"""Define the command `osediff-video probe`."""

import json
import math
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from humanize import naturalsize

from cli.help import OUTPUT, command, option
from cli.jobs.batch import create_models
from cli.jobs.headline import hints, size_warning
from cli.jobs.image_size import list_size_warnings
from cli.jobs.progress import plan_facts
from cli.jobs.sources import is_video_folder, jobs, video_target
from cli.jobs.typed import names_folder
from cli.printing import named_as_given, say, write
from cli.units import clock
from cli.verbosity import create_reporter
from cli.video_options import job_options, read_settings
from image_core.options.controls import KINDS, USING
from image_core.options.upscale import UpscaleOptions
from osediff_video.files.suffixes import is_photo
from osediff_video.planning.order import Order
from osediff_video.workflow.batch.default_scale import fit_named_task
from osediff_video.workflow.batch.task import Task

if TYPE_CHECKING:
    from image_core.upscalers.choice import Choice
    from osediff_video.planning.plan import VideoPlan
    from osediff_video.workflow.batch.verdicts import Verdicts
    from osediff_video.workflow.inspect.probe import ImagePlan

# The common code points of ITU-T H.273; others are printed as numbers.
MATRICES = {0: "RGB", 1: "BT.709", 2: "unspecified", 5: "BT.601", 6: "BT.601", 9: "BT.2020"}
PRIMARIES = {1: "BT.709", 2: "unspecified", 5: "BT.601 PAL", 6: "BT.601 NTSC", 9: "BT.2020", 11: "DCI-P3", 12: "P3-D65"}
TRANSFERS = {1: "BT.709", 2: "unspecified", 6: "BT.601", 13: "sRGB", 14: "BT.2020", 16: "PQ", 18: "HLG"}


@dataclass(frozen=True)
class ProbeSettings:
    """Hold what applies to every source. loading: the model, device, precision and engine."""

    images: UpscaleOptions
    loading: dict[str, Any]
    estimate: bool
    as_json: bool
    verdicts: "Verdicts"

    def choose_model(self, factor: float, report: Callable[[str], None] = lambda _: None) -> "Choice":
        """Return what would run at an upscale factor, and where. Raises OseDiffError."""
        from image_core.upscalers.choice import choose_model, model_for_factor

        model, device, precision, engine = (self.loading[key] for key in ("model", "device", "precision", "engine"))
        name = model_for_factor(model, factor, self.images, device, precision)
        return choose_model(name, device, precision, report=report, engine=engine)

    def choose_for_plan(self, task: Task, plan: "VideoPlan | ImagePlan") -> "Choice":
        """Do as `choose_model`, after the checks of a job."""
        from osediff_video.workflow.inspect.probe import compute_factor

        factor = compute_factor(plan)
        self.verdicts.check_source(task, factor)
        return self.choose_model(factor)


@command()
@click.argument("source", type=click.Path(path_type=Path))
@option(
    OUTPUT, "-o", "--output", type=click.Path(path_type=Path), help="Target to plan for.  [default: as for upscale]"
)
@option(OUTPUT, "--estimate", is_flag=True, help="Upscale a short sample to predict the time and the file size.")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Print one JSON object; for a folder, one line per video.")
@job_options("probe")
def probe(source: Path, output: Path | None, estimate: bool, as_json: bool, **values: Any) -> None:
    """Show what SOURCE contains, and the plan that `upscale` or `image` would follow with the same options.

    SOURCE is a video, a folder of videos, an image sequence or an image. No output is written. To see the picture, use
    `preview`.
    """
    task = replace(read_settings(values), source=source, overwrite=True)
    models = create_models(values)

    from osediff_video.sources.animation import is_single_image
    from osediff_video.workflow.batch.verdicts import Verdicts

    loading = {
        "model": task.model,
        "device": values["device"],
        "precision": values["precision"],
        "engine": values["engine"],
    }
    verdicts = Verdicts(models, cache(create_reporter()))  # each message once
    settings = ProbeSettings(task.options, loading, estimate, as_json, verdicts)
    label = task.video.size or f"x{task.options.scale:g}"
    settings.choose_model(math.inf, say)  # a model or device that cannot be used is reported before the source is read
    is_new_folder = output is not None and names_folder(output) and not output.exists() and source.is_file()
    if is_photo(source) and is_single_image(source):
        probe_image(replace(task, is_image=True, creates_folder=is_new_folder), output, settings)
    elif is_video_folder(source, output):
        pairs = jobs((source,), output, label, task.video)
        tasks = [replace(task, source=video, target=target, creates_folder=True) for video, target in pairs]
        probe_videos([fit_named_task(one, output) for one in tasks], settings)
    else:
        target = video_target(source, output, label, False, task.video)
        task = fit_named_task(replace(task, target=target, creates_folder=is_new_folder), output)
        probe_video(task, settings, indent=1)


def probe_image(task: Task, output: Path | None, settings: ProbeSettings) -> None:
    """Plan one image and print the plan. Raises OseDiffError."""
    from osediff_video.workflow.inspect.look_advice import advise_look
    from osediff_video.workflow.inspect.probe import plan_single_image

    task = settings.verdicts.complete(task)
    settings = replace(settings, loading=settings.loading | {"model": task.model})
    place = find_existing_parent(output) if output and task.creates_folder else output
    image = plan_single_image(task.source, place, task.options.scale, task.video, overwrite=True)
    shown = replace(image, target=output / image.target.name) if output and task.creates_folder else image
    facts: dict[str, Any] = {"model": described(settings.choose_for_plan(task, image))}
    facts |= found_damage(image, task.options, **settings.loading)
    facts |= measure(replace(task.order, target=image.target), settings)
    facts["suggestions"] = advise_look(image, task.options)
    for warning in list_size_warnings(image.source_size, (image.height, image.width), task.video.size):
        say(f"warning: {warning}")
    tell_image(shown, facts, settings.as_json)


def probe_videos(tasks: list[Task], settings: ProbeSettings) -> None:
    """Report on each video of a folder as it is read. Exits with 1 at the end if any failed."""
    from osediff_video.workflow.batch.runner import try_each

    def probe_one(task: Task) -> None:
        if not settings.as_json:
            if task is not tasks[0]:
                write("")
            write(f"{task.source}:")
        probe_video(task, settings, indent=None)

    failed = 0
    for failure in try_each(tasks, probe_one, settings.verdicts.models):
        failed += 1
        facts = {"source": str(failure.task.source), "error": failure.reason}
        write(json.dumps(facts) if settings.as_json else f"{'error':10} {failure.reason}")
    if failed:
        say(f"{failed} of {len(tasks)} videos failed")
        raise SystemExit(1)


def probe_video(task: Task, settings: ProbeSettings, indent: int | None) -> None:
    """Plan one video and print the plan. indent: of JSON. Raises OseDiffError."""
    from osediff_video.planning.plan import plan_video
    from osediff_video.workflow.inspect.film.advice import advise_repairs
    from osediff_video.workflow.inspect.look_advice import advise_look

    settings = replace(settings, images=task.options)  # with the scale of this video
    order = task.order
    target = task.target
    if task.creates_folder:  # nothing is written here, so plan for the same disk
        order = replace(order, target=find_existing_parent(target) / target.name)
    plan = plan_video(order)
    if task.creates_folder:
        plan = replace(plan, target=target)
    if target.exists():
        plan = replace(plan, notes=(*plan.notes, f"{target} exists already: upscale replaces it with --overwrite only"))
    choice = settings.choose_for_plan(task, plan)
    tiny = choice.bundle.chosen_tiny_decoder(settings.images.tiny_decoder)
    model = f"{choice} It decodes by the AutoencoderTiny in {tiny}." if tiny else described(choice)
    facts = {"model": model} | found_damage(plan, settings.images, **settings.loading)
    facts["suggestions"] = advise_repairs(plan) + advise_look(plan, settings.images)
    if settings.as_json:
        facts = {"source": str(order.source)} | plan_facts(plan) | facts | measure(order, settings)
        click.echo(json.dumps(facts, indent=indent))
    else:
        tell_video(plan, choice.bundle.config.name, facts)
        tell_estimate(measure(order, settings))


def find_existing_parent(path: Path) -> Path:
    return next(folder for folder in path.absolute().parents if folder.exists())


def tell_video(plan: "VideoPlan", model: str, facts: dict[str, Any]) -> None:
    """Print what would be done with a video."""
    from osediff_video.workflow.inspect.summary import summarize

    summary = summarize(plan)
    for warning in size_warning(plan):
        write(f"warning: {warning}")
    write(f"{summary}, {model}")
    for name, value in (rows(plan) | {"model": facts["model"]}).items():
        write(f"{name:10} {value}")
    tell_damage(facts)
    for stream in plan.streams:
        where = f"stream {stream.index}" if stream.index >= 0 else "video"
        write(f"{where:10} {stream.kind} {stream.codec}".rstrip() + f" {stream.fate}")
    for note in plan.notes:
        write(f"{'note':10} {named_as_given(note)}")
    for hint in (*hints(plan, summary), *facts["suggestions"]):
        write(f"{'hint':10} {hint}")


def measure(order: Order, settings: ProbeSettings) -> dict[str, Any]:
    """Return the time and the file size from a sample, if requested; None for what is unknown. Raises OseDiffError."""
    if not settings.estimate:
        return {}

    from osediff_video.api.loading import load_upscaler
    from osediff_video.workflow.preview.video import quick_sample

    made = quick_sample(
        order, load_upscaler(options=settings.images, report=settings.verdicts.report, **settings.loading)
    )
    return {"estimate": {"seconds": made.whole_s, "bytes": made.whole_bytes, "sample_frames": made.frames}}


def found_damage(plan: "VideoPlan | ImagePlan", images: UpscaleOptions, **loading: Any) -> dict[str, Any]:
    """Return what the automatic controls find and choose; nothing if the model has none. Raises OseDiffError."""
    from osediff_video.workflow.inspect.damage import estimate_damage

    if (damage := estimate_damage(plan, images, **loading)) is None:
        return {}
    amounts = dict(zip(KINDS, damage.amounts, strict=True))
    used = {"controls": damage.controls(images), "strength": damage.strength(images)}
    return {"damage": {"found": damage.describe(images), "amounts": amounts, **used}}


def tell_damage(facts: dict[str, Any]) -> None:
    if damage := facts.get("damage"):
        for name, words in zip(("found", "using"), damage["found"].split(USING), strict=True):
            write(f"{name:10} {words}")


def tell_estimate(facts: dict[str, Any]) -> None:
    """Print what `measure` returned, if anything."""
    if found := facts.get("estimate"):
        time = "unknown" if found["seconds"] is None else clock(found["seconds"])
        size = "unknown" if found["bytes"] is None else naturalsize(found["bytes"])
        write(f"{'estimate':10} time {time}, file size {size}")


def tell_image(plan: "ImagePlan", estimate: dict[str, Any], as_json: bool) -> None:
    """Print what would be done with an image."""
    height, width = plan.source_size
    if as_json:
        click.echo(json.dumps(asdict(plan) | estimate, indent=1, default=str))
        return
    write(f"{'size':10} {width} x {height}, {plan.bit_depth} bit{', with transparency' if plan.alpha else ''}")
    write(f"{'output':10} {plan.target} {plan.width} x {plan.height}")
    write(f"{'model':10} {estimate['model']}")
    tell_damage(estimate)
    for note in plan.notes:
        write(f"{'note':10} {note}")
    for hint in estimate["suggestions"]:
        write(f"{'hint':10} {hint}")
    tell_estimate(estimate)


def described(choice: "Choice") -> str:
    """Say what runs, and where if it has weights."""
    return str(choice) if choice.bundle.names else f"{choice.bundle.config.name}. {choice.bundle.config.description}"


def rows(plan: "VideoPlan") -> dict[str, str]:
    """Return the facts of the plan in words."""
    info, color = plan.info, plan.info.color
    rate = f"{info.frame_rate} fps"
    if plan.source_frame_rate != info.frame_rate:
        rate = f"{plan.source_frame_rate} fps, {rate} after deinterlacing"
    timing = " (nominal; timestamps are preserved)"
    if plan.is_retimed:
        frames = plan.output_frames(info.frame_count_estimate)
        slowed = f", {plan.options.slow_motion} times as long" * (plan.options.slowdown > 1)
        timing = f", interpolated to {plan.encoder.rate} fps{slowed}" + f" (about {frames} frames)" * bool(frames)
    matrix = MATRICES.get(color.matrix, color.matrix)
    primaries, transfer = PRIMARIES.get(color.primaries, color.primaries), TRANSFERS.get(color.transfer, color.transfer)
    return {
        "size": f"{info.width} x {info.height}, pixel aspect {info.sample_aspect_ratio}"
        + ("" if info.has_aspect_tag else " (not tagged)"),
        "frames": f"about {info.frame_count_estimate}" if info.frame_count_estimate else "unknown before decoding",
        "duration": f"{info.duration_s:.3f} s" if info.duration_s else "unknown",
        "begins": f"at {float(info.begins_s):.3f} s of the file's clock; --start and --end count from there",
        "rate": rate + timing,
        "time base": f"{info.time_base} s",
        "samples": f"{info.codec} {info.pix_fmt}, {info.bit_depth} bit{', with transparency' if info.alpha else ''}",
        "colour": f"matrix {matrix}{' (guessed from the resolution)' if color.guessed else ''}, primaries "
        f"{primaries}, transfer {transfer}, {'full' if color.full_range else 'limited'} range",
        "output": f"{plan.target} {plan.width} x {plan.height}, {plan.encoder.codec} {plan.encoder.pix_fmt}",
    }
