"""Choose the size, the preset and the repairs of one video."""

import math
from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from image_core.images import to_eight_bit
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.job.other_container import read_unfinished
from osediff_video.media.probe import probe
from osediff_video.media.reading.fields import Fields
from osediff_video.media.yuv import sampling_of
from osediff_video.options.parsing import AUTO_ASPECT, AUTO_SHIFT, AUTO_SIZE, MOST_AUTO_SCALE, parse_size, standard_size
from osediff_video.options.video import VideoOptions
from osediff_video.planning.output_format import square_size
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.animation import AnimationSource, is_animation
from osediff_video.sources.aspect import has_unknown_aspect, sd_aspects, with_aspect
from osediff_video.sources.identity import stamp_of
from osediff_video.sources.open import open_source
from osediff_video.types import VideoInfo
from osediff_video.workflow.inspect.film.advice import MOST_AUTO_ZOOM, Verdict, judge_evidence
from osediff_video.workflow.inspect.film.evidence import measure_samples
from osediff_video.workflow.inspect.film.samples import sample_video
from osediff_video.workflow.inspect.look_advice import suggest_look_options
from osediff_video.workflow.inspect.summary import fitting_preset
from osediff_video.workflow.restore.choice import Choice
from osediff_video.workflow.restore.settings import Settings
from osediff_video.workflow.restore.suggestions import suggest_crop, suggest_interpolation, suggest_model

UHD_SIDE_PX = 3840
HD_SIDE_PX = 1280
HD_LINES = 720
VISIBLE_STRETCH = 0.05
KINDS = {
    "old-film": "old film", "vhs": "tape", "dvd": "DVD or broadcast", "phone": "phone video", "web": "small video",
    None: "video",
}  # fmt: skip
REPAIRS = ("deflicker", "despot", "stabilize")
FULL_CHROMA: dict[object, str] = {(4, 1): "yuv422p", (2, 1): "yuv422p", (1, 2): "yuv444p", (1, 1): "yuv444p"}
CONTAINERS_OF_CODECS: dict[str | None, str] = {"ffv1": ".mkv", "prores": ".mov"}


def choose_for_video(source: Path, target: Path, asked: Settings, restart: bool = False) -> Choice | None:
    """Look at a video and choose what the user left open; None for one that is 4K already. Raises OseDiffError.

    An unfinished job keeps its preset and repairs, which a release may choose otherwise, unless it is to restart.
    """
    begun = None if restart else read_unfinished(target)
    detected = begun.manifest.detected if begun else None
    samples_size = detected is None or detected.samples_size
    stored = AnimationSource(source).info if is_animation(source) else probe(source, samples_size)
    if is_large_enough(stored, asked):
        return None
    settings = asked.complete(choose_format(stored, target, asked) | {"deinterlace": "auto"})
    video = settings.video
    verdict, fields, looks = inspect_pictures(stored, stamp_of([source]))
    opened, notes = open_source(source, video, fields, None if samples_size else detected)
    is_interlaced = getattr(opened, "deinterlace", None) is not None
    if begun and begun.manifest.settings["size"] == AUTO_SIZE == video.effective_size:  # a preset's, up to 0.12.0
        settings = replace(settings, values={**settings.values, "size": AUTO_SIZE})
    settings = choose_size(opened.info, settings)
    if video.size not in (None, settings.video.size):
        notes.append(f"--size {video.size} is not used, since videos are never made smaller")
    notes += warn_of_stretching(stored, video.aspect)

    preset = choose_preset(opened.info, verdict, is_interlaced)
    repairs = choose_repairs(stored, verdict, asked)
    resumed = recall_choices(settings, begun.manifest.settings) if begun else None
    settings = settings.complete(repairs, preset)
    if resumed and (resumed.video, resumed.encoding) != (settings.video, settings.encoding):
        notes.append("it goes on with the repairs that it was started with; --restart chooses them anew")
        settings = resumed
    suggestions = [*looks, *verdict.advise(settings.video).values(), *suggest_interpolation(opened.info)]

    steps = ["deinterlace"] if is_interlaced else []
    if settings.video.aspect == AUTO_ASPECT and (usual := sd_aspects(stored)) and has_unknown_aspect(stored):
        steps.insert(0, f"show as {usual[0]}")
        suggestions.append((f"--aspect {usual[1]}", "if people look too thin, it is widescreen"))
    return Choice(settings, KINDS[preset], opened=(opened, notes), steps=tuple(steps), suggestions=tuple(suggestions))


def choose_repairs(info: VideoInfo, verdict: Verdict, asked: Settings) -> dict[str, Any]:
    """Return the settings of the repairs. Those that are off override the preset for film, which has them all."""
    is_modern = is_hd(info) and not verdict.is_film  # changing light is then part of the shot
    repairs: dict[str, Any] = {name: name in verdict.needed and not is_modern for name in REPAIRS}
    if asked.video.crop not in (None, "auto"):  # the user has chosen the edges
        repairs["stabilize"] = False
    if repairs["stabilize"] and not asked.names("stabilize"):
        repairs["max_zoom"] = MOST_AUTO_ZOOM  # other scenes may shake more than the samples
    if "chroma_shift" in verdict.needed:
        repairs["chroma_shift"] = AUTO_SHIFT
    return repairs


def recall_choices(settings: Settings, begun: Mapping[str, Any]) -> Settings:
    """Return the settings with the repairs and the preset of a job. begun: its settings."""
    repairs: dict[str, Any] = {name: begun[name] for name in REPAIRS}
    if begun["max_zoom"] != VideoOptions.max_zoom:
        repairs["max_zoom"] = begun["max_zoom"]
    if begun["chroma_shift"] == AUTO_SHIFT:
        repairs["chroma_shift"] = AUTO_SHIFT
    preset = (begun["from_preset"] or {}).get("name")
    if preset == settings.preset.name:  # a release may have added settings to it
        added = settings.preset.given.keys() - begun["from_preset"]["settings"].keys()
        former = {name: begun[name] for name in (*REPAIRS, "tv") if name in added}
        settings = replace(settings, values={**former, **settings.values})
    return settings.complete(repairs, preset if preset in KINDS else None)


def warn_of_stretching(stored: VideoInfo, aspect: str | None) -> list[str]:
    """Return a warning if an aspect ratio that may be meant for a tape distorts another video."""
    shown = with_aspect(stored, aspect).sample_aspect_ratio / stored.sample_aspect_ratio
    if sd_aspects(stored) or abs(shown - 1) < VISIBLE_STRETCH:
        return []
    return [f"--aspect {aspect} distorts this video, which is no tape or DVD; give it only for the files that need it"]


def is_large_enough(info: VideoInfo, asked: Settings) -> bool:
    """Return whether a video is 4K, and the user gave neither a scale nor a larger size."""
    if max(info.width, info.height) < UHD_SIDE_PX:
        return False
    if size := asked.values.get("size"):
        return parse_size(size, info.height, info.width, info.sample_aspect_ratio)[0] <= info.height
    return "scale" not in asked.values


@lru_cache(256)  # the web UI plans again after each change
def inspect_pictures(
    info: VideoInfo,
    stamp: str,  # noqa: ARG001 - part of the key
) -> tuple[Verdict, Fields, tuple[tuple[str, str], ...]]:
    """Return the repairs, the kinds of fields, and the suggestions that change the look. Raises MediaError."""
    samples = [] if is_animation(info.path) else sample_video(info)
    fields = Fields(Counter(sample.fields.kind for sample in samples if sample.fields))
    stills = [] if info.color.is_hdr else [to_eight_bit(sample.still.image) for sample in samples]
    looks = *suggest_look_options(stills), *suggest_crop(info, stills), *suggest_model(samples)
    return judge_evidence(measure_samples(samples)), fields, looks


def choose_container(source: Path, asked: Settings) -> str:
    """Return the extension of a result: MP4, unless the codec needs another or all of the source must be kept."""
    if container := CONTAINERS_OF_CODECS.get(asked.encoding.codec):
        return container
    if not (asked.video.strict and asked.names("tv") and not asked.encoding.tv):
        return ".mp4"
    suffix = source.suffix.lower()
    return suffix if suffix in CONTAINERS and suffix != ".gif" else ".mkv"


def choose_format(info: VideoInfo, target: Path, asked: Settings) -> dict[str, Any]:
    """Return the settings with which a TV plays the result, in the right shape."""
    values: dict[str, Any] = {"keep_date": True}
    if sd_aspects(info):
        values["aspect"] = AUTO_ASPECT
    is_mp4 = target.suffix.lower() in (".mp4", ".m4v")
    is_for_tv = is_mp4 and (asked.encoding.tv or not asked.names("tv"))
    if asked.video.strict and not is_for_tv and not asked.names("codec") and not info.alpha:
        values |= keep_chroma(info)
    if not is_mp4:
        return values
    values["tv"] = True
    if asked.video.strict:  # the conversions below are lossy
        return values
    values["audio"] = "aac"
    if info.bit_depth > 8 and not info.color.is_hdr and not asked.names("codec"):
        values["pix_fmt"] = "yuv420p"
    return values


def keep_chroma(info: VideoInfo) -> dict[str, Any]:
    """Return the pixel format of H.264 or HEVC that holds more chroma than 4:2:0, if the source has it."""
    name = FULL_CHROMA.get(sampling_of(info.pix_fmt))
    if name is None or info.bit_depth > 10:
        return {}
    return {"pix_fmt": f"{name}10le" if info.bit_depth > 8 else name}


def choose_size(info: VideoInfo, settings: Settings) -> Settings:
    """Return the settings with a size: 1080p, less for tiny sources, and never less than the source's."""
    size = settings.video.size
    if settings.video.effective_size is None and settings.names("scale"):
        return settings
    shape = info.height, info.width, info.sample_aspect_ratio
    if size is None:
        is_tiny = parse_size("1080p", *shape)[0] > MOST_AUTO_SCALE * info.height
        size = standard_size(*shape) if is_tiny else "1080p"
    if parse_size(size, *shape)[0] < info.height:
        height, width = (2 * math.ceil(side / 2) for side in square_size(*shape))
        size = f"{width}x{height}"
    return replace(settings, values={**settings.values, "size": size})


def choose_preset(info: VideoInfo, verdict: Verdict, is_interlaced: bool) -> str | None:
    if verdict.is_film:
        return "old-film"
    if preset := fitting_preset(info)[0]:
        return preset
    if is_hd(info):
        return None
    return "vhs" if is_interlaced or "chroma_shift" in verdict.needed else "web"


def is_hd(info: VideoInfo) -> bool:
    return max(info.width, info.height) >= HD_SIDE_PX or min(info.width, info.height) >= HD_LINES


def list_losses(plan: VideoPlan) -> tuple[str, ...]:
    """Return the warnings of a plan, and the streams that MP4 cannot hold. The conversion of audio is routine."""
    lost = [stream for stream in plan.streams if stream.lossy and (stream.kind, stream.action) != ("audio", "convert")]
    lost += [stream for stream in plan.streams if stream.action == "extract"]
    return *plan.warnings, *(str(stream).replace("write to .mkv", "use --format mkv") for stream in lost)
