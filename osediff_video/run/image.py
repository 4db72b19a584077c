"""Run an image as a job: find that it is finished, or upscale it and write the result with its record."""

import hashlib
import json
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, cast

from image_core.bundle import read_bundle
from image_core.images import ImageArray, factor_between
from image_core.models.catalogue import BEST, EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.options.upscale import AsPublished, UpscaleOptions
from image_core.reporting.activity import announce, doing
from image_core.upscalers.auto import AutoUpscaler
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.files.target import check_image_target
from osediff_video.images.image_file import ImageFile, read_pages
from osediff_video.images.metadata import TIFF
from osediff_video.images.restore import check_nothing_is_lost, check_size_fits
from osediff_video.job.companions.placing import Companions
from osediff_video.job.content import describe_source
from osediff_video.job.ending import CompleteRecord, confirm_result, is_finished
from osediff_video.job.log import log_notes, log_plan
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import find_record
from osediff_video.migrations.weights import SHIPPED
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import output_size
from osediff_video.planning.presets import read_preset
from osediff_video.run.image_job import ImageJob
from osediff_video.sources.identity import hash_files
from osediff_video.sources.still_image import frame_image, read_source_image

DEFAULTS = UpscaleOptions()

type ModelKey = list[str] | str
"""The name of a model in a list, or its identity, which depends on its weights."""

DEFAULT_MODELS: tuple[ModelKey, ...] = (["lite"], [BEST])


class ImageResult(NamedTuple):
    """Hold notes on what a result lacks. source, image: the file and its result; None if it was finished earlier."""

    notes: tuple[str, ...]
    source: ImageFile | None = None
    image: ImageArray | None = None


@doing("reading the image")
def run_image(
    order: Order,
    load_model: Callable[[Size, Size], Upscaler],
    as_published: AsPublished | None = None,
    complete: CompleteRecord | None = None,
) -> ImageResult:
    """Run one image job for any front end. Raises OseDiffError or OSError.

    load_model: gets the sizes of the source and the result, checks the options against the model, and loads it.
    """
    source = order.source
    target = order.target
    earlier = None if order.overwrite else find_record(target, [source])
    overwrite = order.overwrite or earlier is not None
    check_image_target(source, target, overwrite)
    content = describe_source([source], hash_files([source]))
    file = read_source_image(source, order.options)
    if order.options.strict:
        check_nothing_is_lost(file, target, as_published is not None)
    source_size = file.image.shape[0], file.image.shape[1]
    size = output_size(*source_size, order.scale, order.options.size)
    check_size_fits(target, size)
    model = load_model(source_size, size)
    if earlier and is_image_finished(earlier, order, model, as_published):
        return ImageResult(confirm_result(earlier, order))

    announce("upscaling")
    log_plan(source, source_size, target, size, model.for_factor(factor_between(source_size, size)).name)
    settings = hash_settings(order, model, as_published, list_model_keys(order, model)[0])
    record = ResultRecord(content, source.name, settings=settings, has_user_code=has_user_code(order, model))
    companions = Companions(target, source)
    with tempfile.TemporaryDirectory() as scratch:
        work = ImageJob(replace(order, overwrite=overwrite), model, as_published, record, companions, Path(scratch))
        result = work.upscale(file)
        framed = (frame_image(page, order.options, source) for page in read_pages(source, file.pages))
        pages = map(work.upscale, framed) if file.pages else None
        if pages is not None and target.suffix.lower() not in TIFF:
            work.write_pages(pages)
            pages = None
        if file.metadata.attached.video and not result.metadata.attached.data:
            work.write_motion(file.metadata.attached.video)
        if file.is_animated:
            work.write_animation()
        announce("writing the result")
        work.write(target, result, overwrite, pages, complete)
    notes = tuple(dict.fromkeys(work.notes))
    log_notes(source, notes)
    return ImageResult(notes, file, result.image)


def is_image_finished(earlier: ResultRecord, order: Order, model: Upscaler, as_published: AsPublished | None) -> bool:
    """Do as `is_finished` for an image."""
    hashes = [hash_settings(order, model, as_published, key) for key in list_model_keys(order, model)]
    has_settings = bool(earlier.settings) and earlier.settings in hashes
    return is_finished(earlier, [order.source], order.target, has_settings, has_user_code(order, model))


def has_user_code(order: Order, model: Upscaler) -> bool:
    return bool(order.stages) or model.has_user_code


def list_model_keys(order: Order, upscaler: Upscaler) -> list[ModelKey]:
    """Return the models whose results count for a job. The first is recorded."""
    keys: list[ModelKey] = [bundled_names(upscaler)[:1] or upscaler.identity]
    if upscaler.name == BEST:
        keys.insert(0 if order.has_default_model else 1, [BEST])
    return [*keys, *DEFAULT_MODELS] if order.has_default_model else keys


def hash_settings(order: Order, upscaler: Upscaler, as_published: AsPublished | None, model: ModelKey) -> str:
    """Return the hash of what the user asked for; empty if it cannot hold that.

    Defaults, the settings of a bundled preset and the weights of a bundled or default model are left out: a release
    may change them.
    """
    if as_published or order.stages or order.options.uncertainty:
        return ""
    preset = order.options.from_preset
    base = read_preset(preset).image if preset else DEFAULTS
    usual = vars(base) | {"strength": base.base_strength}  # for an image, auto is 1
    options = vars(upscaler.options) | {"batch": None, "strength": upscaler.options.base_strength}
    asked = {name: value for name, value in options.items() if value != usual[name]}
    asked |= {name: value for name in ("rotate", "crop") if (value := getattr(order.options, name))}
    text = json.dumps([asked, preset, order.options.size, order.options.record, model], sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def bundled_names(upscaler: Upscaler) -> list[str]:
    """Return the names of the bundled models that an upscaler may run; none for another model."""
    if upscaler.is_automatic:
        candidates = cast(AutoUpscaler, upscaler).candidates
        names = find_model(candidates.one_step, device=upscaler.device_type).path.name, candidates.compact
        return [name for name in names if name in SHIPPED]
    name, digest = [*upscaler.identity.split(" "), ""][:2]
    return [name] if name in SHIPPED and digest == weights_digest(read_bundle(EMBEDDED / name)) else []
