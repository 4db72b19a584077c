"""Define the command `osediff-video probe`."""

import json
import math
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.help import OUTPUT, command, option
from cli.jobs.headline import hints, size_of, size_warning
from cli.jobs.progress import clock, plan_facts
from cli.jobs.sources import video_target
from cli.jobs.typed import names_folder
from cli.model_options import build_upscaler, image_options, say_backend
from cli.printing import named_as_given, say, write
from cli.video_options import check_named_files, encoding, job_options, video_options
from image_core.controls import KINDS, USING
from image_core.options import UpscaleOptions
from osediff_video.options import Order
from osediff_video.suffixes import is_photo

if TYPE_CHECKING:
    from image_core.models.choice import Choice
    from osediff_video.plan import VideoPlan
    from osediff_video.workflow.probe import ImagePlan

# The common code points of ITU-T H.273; others are printed as numbers.
MATRICES = {0: "RGB", 1: "BT.709", 2: "unspecified", 5: "BT.601", 6: "BT.601", 9: "BT.2020"}
PRIMARIES = {1: "BT.709", 2: "unspecified", 5: "BT.601 PAL", 6: "BT.601 NTSC", 9: "BT.2020", 11: "DCI-P3", 12: "P3-D65"}
TRANSFERS = {1: "BT.709", 2: "unspecified", 6: "BT.601", 13: "sRGB", 14: "BT.2020", 16: "PQ", 18: "HLG"}


@command(former=dict.fromkeys(["--pipe-format", "--draws", "--seed", "--uncertainty"]))
@click.argument("source", type=click.Path(path_type=Path))
@option(
    OUTPUT, "-o", "--output", type=click.Path(path_type=Path), help="Target to plan for.  [default: as for upscale]"
)
@option(OUTPUT, "--estimate", is_flag=True, help="Upscale a short sample to predict the time and the file size.")
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Print one JSON object on standard output.")
@job_options("probe")
def probe(
    source: Path,
    output: Path | None,
    estimate: bool,
    as_json: bool,
    model: str,
    device: str,
    precision: Any,
    engine: Any,
    **values: Any,
) -> None:
    """Show what SOURCE contains and what `upscale` or `image` would make of it with the same options.

    No output is written. To see the picture, use `preview`.
    """
    from image_core.models.choice import choose_model, model_for_factor
    from osediff_video.workflow.damage import compute_factor

    images, options, how = image_options(values, model), video_options(values), encoding(values)
    loading = {"model": model, "device": device, "precision": precision, "engine": engine}

    def measured(target: Path) -> dict[str, Any]:
        return measure(Order(source, target, images.scale, how, options), images, loading) if estimate else {}

    def chosen_for(plan: "VideoPlan | ImagePlan") -> "Choice":
        name = model_for_factor(model, compute_factor(plan), images, device, precision, engine)
        return choose_model(name, device, precision, engine=engine, fast=images.fast)

    # a model or device that cannot be used is reported before the source is read
    best = model_for_factor(model, math.inf, images, device, precision, engine)
    choose_model(best, device, precision, report=say, engine=engine, fast=images.fast)

    new_folder = output if output and names_folder(output) and not output.exists() and source.is_file() else None
    if new_folder:  # `upscale` would create it; nothing is written here
        output = next(folder for folder in new_folder.absolute().parents if folder.exists())
    if is_photo(source) and source.is_file():
        from osediff_video.workflow.probe import is_single_image, plan_single_image

        if is_single_image(source):
            image = plan_single_image(source, output, images.scale, options.size, overwrite=True)
            shown = replace(image, target=new_folder / image.target.name) if new_folder else image
            facts = {"model": described(chosen_for(image))} | found_damage(image, images, **loading)
            tell_image(shown, facts | measured(image.target), as_json)
            return
    target = video_target(source, output, options.size or f"x{images.scale:g}", False, options)
    check_named_files(options)

    from osediff_video.plan import plan_video
    from osediff_video.workflow.summary import summarize

    order = Order(source, target, images.scale, how, options, overwrite=True)  # which `upscale` has to be told
    plan = plan_video(order)
    choice = chosen_for(plan)
    if new_folder:
        plan = replace(plan, target=new_folder / target.name)
    elif target.exists():
        plan = replace(plan, notes=(*plan.notes, f"{target} exists already: upscale replaces it with --overwrite only"))
    tiny = choice.bundle.chosen_tiny_decoder(images.tiny_decoder)
    chosen = f"{choice} It decodes by the AutoencoderTiny in {tiny}." if tiny else described(choice)
    damage = found_damage(plan, images, **loading)
    if as_json:
        click.echo(json.dumps(plan_facts(plan) | {"model": chosen} | damage | measured(target), indent=1))
    else:
        summary = summarize(plan)
        write(f"{summary}, {choice.bundle.config.name}")
        for name, value in rows(plan).items():
            write(f"{name:10} {value}")
        write(f"{'model':10} {chosen.removeprefix('model: ')}")
        tell_damage(damage)
        for stream in plan.streams:
            where = f"stream {stream.index}" if stream.index >= 0 else "video"
            write(f"{where:10} {stream.kind} {stream.codec}".rstrip() + f" {stream.fate}")
        for note in (*size_warning(plan, summary), *plan.notes):
            write(f"{'note':10} {named_as_given(note)}")
        for hint in hints(summary):
            write(f"{'hint':10} {hint}")
        tell_estimate(measured(target))


def measure(order: Order, images: UpscaleOptions, loading: dict[str, Any]) -> dict[str, Any]:
    """Return the time and the file size that a sample predicts; None for what is unknown. Raises OseDiffError."""
    from osediff_video.workflow.preview import quick_sample

    made = quick_sample(order, build_upscaler(images, say_backend, **loading))
    return {"estimate": {"seconds": made.whole_s, "bytes": made.whole_bytes, "sample_frames": made.frames}}


def found_damage(plan: "VideoPlan | ImagePlan", images: UpscaleOptions, **loading: Any) -> dict[str, Any]:
    """Return what the automatic controls find and choose; nothing if the model has none. Raises OseDiffError."""
    from osediff_video.workflow.damage import estimate_damage

    if (damage := estimate_damage(plan, images, **loading)) is None:
        return {}
    amounts = dict(zip(KINDS, damage.amounts, strict=True))
    return {"damage": {"found": damage.describe(images), "amounts": amounts, "controls": damage.controls(images)}}


def tell_damage(facts: dict[str, Any]) -> None:
    if damage := facts.get("damage"):
        for name, words in zip(("found", "using"), damage["found"].split(USING), strict=True):
            write(f"{name:10} {words}")


def tell_estimate(facts: dict[str, Any]) -> None:
    """Print what `measure` returned, if anything."""
    if found := facts.get("estimate"):
        time = "unknown" if found["seconds"] is None else clock(found["seconds"])
        size = "unknown" if found["bytes"] is None else size_of(found["bytes"])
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
        timing = f", interpolated to {plan.encoder.rate} fps" + f" (about {frames} frames)" * bool(frames)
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
