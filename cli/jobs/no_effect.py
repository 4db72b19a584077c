"""Report typed options that have no effect with the other options or on this kind of source.

What depends on the content of a video is reported with its plan, see `osediff_video.sources.no_effect`. What depends
on the model is reported by `resolve_job`.
"""

from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from cli.jobs.typed import names_folder
from osediff_video.files.suffixes import PIPE, is_image, is_pattern, is_photo
from osediff_video.options.specs import option_specs

Values = Mapping[str, Any]
Rule = tuple[str, Callable[[Values], object], str]
"""Names of parameters, when they have no effect, and why; {value} stands for what was given."""

FLAGS = {spec.name: spec for spec in option_specs() if spec.commands != ()}
OF_VIDEOS = " ".join("encoder_options" if name == "options" else name for name in FLAGS if not FLAGS[name].images)


def sources_of(values: Values) -> list[Path]:
    named = (*values.get("sources", ()), values.get("source"), values.get("second"))
    return [Path(source) for source in named if source is not None]


def reads_sequence(values: Values) -> bool:
    """Return whether a source may be an image sequence, or a folder that holds one."""
    from cli.jobs.sources import expanded, holds_images
    from osediff_video.workflow.batch.walk import walk

    paths = [path for source in sources_of(values) for path in expanded(source)]
    folders = {found.path.parent for path in paths if path.is_dir() for found in walk(path) if found.kind == "image"}
    return any(map(is_pattern, paths)) or any(map(holds_images, folders))


def is_one_image(values: Values) -> bool:
    """Return whether `probe` or `compare` is given an image that is no animation."""
    source = values.get("source") or values.get("second")
    if source is None or "at_s" in values or not (is_photo(source) and source.is_file()):
        return False

    from osediff_video.sources.animation import is_single_image

    return is_single_image(source)


def names_file(values: Values) -> bool:
    output = values.get("output")
    return output is not None and (output == PIPE or (bool(output.suffix) and not names_folder(output)))


def declared_rule(name: str, other: str, value: Any) -> Rule:
    """Return the rule for an option whose field says that it has no effect when another has this value."""
    state = "not given" if value is None else "off" if value is False else "on" if value is True else value
    return name, lambda values: other in values and values[other] == value, f"{FLAGS[other].flag} is {state}"


RULES: tuple[Rule, ...] = (
    (OF_VIDEOS, is_one_image, "the source is an image"),
    ("fps", lambda v: "interpolate" in v and not v["interpolate"] and not reads_sequence(v),
     "it is the rate of an image sequence; to raise that of a video, use --interpolate {value}"),
    ("fps", lambda v: not reads_sequence(v), "it is the rate of an image sequence; a video keeps its timestamps"),
    ("scale", lambda v: v.get("size"), "--size decides"),
    ("pipe_format", lambda v: v["output"] != PIPE, "it is for --output -"),
    ("codec", lambda v: v.get("output") == PIPE and v.get("pipe_format") == "y4m", "y4m is uncompressed"),
    ("overwrite restart record keep_date audio", lambda v: v.get("output") == PIPE,
     "--output - is a plain stream, not a file"),
    ("draws", lambda v: not v.get("uncertainty", True), "it is for --uncertainty"),
    ("seed", lambda v: not (v.get("uncertainty", True) or v.get("as_published")), "it is for --uncertainty"),
    *(declared_rule(name, *pair) for name, spec in FLAGS.items() for pair in spec.ignored_if.items()),
    ("kind", lambda v: v.get("as_published") and v["kind"] not in (None, "png"), "--as-published writes PNG"),
    ("kind", lambda v: names_file(v) and is_image(v["output"]), "the name given to --output decides"),
    ("naming", names_file, "the name given to --output decides"),
    ("naming only_below", lambda v: "sources" in v and all(map(is_pattern, sources_of(v))), "it is for video files"),
)  # fmt: skip


def without_effect(ctx: click.Context) -> Iterator[str]:
    """Yield a sentence on each option that was typed and does nothing, with the first reason that holds."""
    for option in ctx.command.params:
        if option.name and ctx.get_parameter_source(option.name) == ParameterSource.COMMANDLINE:
            reasons = (why for names, holds, why in RULES if option.name in names.split() and holds(ctx.params))
            if why := next(reasons, None):
                flags = option.secondary_opts if ctx.params[option.name] is False else option.opts
                yield f"{flags[-1]}: without effect, {why.format(value=ctx.params[option.name])}"
