"""Hand the single images among the sources of `upscale` to the command `image`."""

from collections.abc import Sequence
from pathlib import Path

import click
from click.core import ParameterSource

from cli.image import image
from cli.jobs.no_effect import without_effect
from cli.jobs.sources import expanded
from cli.jobs.typed import names_folder
from cli.printing import say
from osediff_video.files.suffixes import PIPE, VIDEOS


def split_sources(sources: Sequence[Path], output: Path | None) -> tuple[list[Path], tuple[Path, ...]]:
    """Return the single images, and the other sources. Raises UsageError for an output that cannot hold them."""
    paths = [path for source in sources for path in expanded(source)]
    if all(path.suffix.lower() in VIDEOS or not path.is_file() for path in paths):
        return [], tuple(sources)

    from osediff_video.sources.animation import is_single_image

    images = [path for path in paths if is_single_image(path)]
    if not images:
        return [], tuple(sources)
    taken = set(images)
    others = tuple(path for path in paths if path not in taken)
    if output == PIPE:
        raise click.UsageError(f"{images[0]}: an image cannot go to standard output; give --output a file name")
    if others and output is not None and not names_folder(output):
        raise click.UsageError(f"images and videos need a folder as output, got {output}; end its name with /")
    return images, others


def upscale_images(images: Sequence[Path], has_videos: bool) -> bool:
    """Run `image` with the options of the running command, and return whether all succeeded."""
    ctx = click.get_current_context()
    values = {one.name: one.get_default(ctx) for one in image.params if one.name and one.expose_value}
    if not has_videos:
        note_video_options(ctx, set(values))
    values |= {name: value for name, value in ctx.params.items() if name in values}
    values["sources"] = tuple(map(str, images))
    values["uncertainty"] = values["uncertainty"] and Path(values["uncertainty"])
    assert image.callback is not None
    try:
        image.callback(**values)  # in this context, which holds the preset
    except SystemExit as stop:
        if isinstance(stop.__context__, KeyboardInterrupt):
            raise
        return False
    return True


def note_video_options(ctx: click.Context, of_images: set[str]) -> None:
    noted = {sentence.partition(":")[0] for sentence in without_effect(ctx)}
    for option in ctx.command.params:
        name = str(option.name)
        is_typed = ctx.get_parameter_source(name) == ParameterSource.COMMANDLINE
        if is_typed and name in ctx.params.keys() - of_images - {"background"}:
            flags = option.secondary_opts if ctx.params[name] is False else option.opts
            if flags[-1] not in noted:
                say(f"note: {flags[-1]}: without effect, the source is an image")
