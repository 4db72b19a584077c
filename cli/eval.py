"""Define the command `osediff-video eval`."""

import json
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.help import OUTPUT, command, option
from cli.printing import say, write
from osediff_video.files.suffixes import is_image, is_pattern
from osediff_video.metrics.names import ALL_METRICS, METRICS, NEEDS, OF_LPIPS, OF_VIDEOS, UNDEFINED, WITHOUT_REFERENCE

if TYPE_CHECKING:
    from osediff_video.flow.estimate import Estimator
    from osediff_video.metrics.image import Scorers
    from osediff_video.metrics.table import Table

GROUP = "Metrics"


def parse_metrics(ctx: click.Context, parameter: click.Parameter, text: str | None) -> tuple[str, ...]:
    """Return the names in a list with commas. Raises BadParameter."""
    if text is None:
        return ()
    return tuple(click.Choice(ALL_METRICS).convert(name.strip().lower(), parameter, ctx) for name in text.split(","))


@command("eval")
@click.argument("result", type=click.Path(path_type=Path))
@click.argument("reference", type=click.Path(path_type=Path), required=False)
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Print one JSON object on standard output.")
@option(
    OUTPUT,
    "--csv",
    "table_file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Table to write, one line per image.",
)
@option(OUTPUT, "--overwrite", is_flag=True, help="Replace an existing FILE.")
@option(
    GROUP,
    "--metrics",
    callback=parse_metrics,
    metavar="NAME,...",
    help=f"Built-in metrics to compute, out of {', '.join(ALL_METRICS)}.  [default: all that apply]",
)
@option(GROUP, "--paper", is_flag=True, help="Score the columns of the OSEDiff paper whose weights are installed.")
@option(
    GROUP,
    "--also",
    multiple=True,
    metavar="NAME",
    help="Metric of pyiqa, such as niqe, musiq or fid; repeatable.",
)
@option(GROUP, "--text", is_flag=True, help="Score how much of the text in REFERENCE is still readable in RESULT.")
@option(
    GROUP,
    "--lpips",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="ImageNet weights of AlexNet for LPIPS and tLP.  [default: those of `models pull lpips`, or in torch's cache]",
)
@option(GROUP, "--niqe", type=click.Path(path_type=Path), metavar="FILE", help="Parameters of NIQE, .mat or .npz.")
@option(
    GROUP,
    "--flow",
    default="dis",
    show_default=True,
    metavar="dis|raft|FILE",
    help="Optical flow method for videos, as in upscale.",
)
def eval(
    result: Path,
    reference: Path | None,
    lpips: Path | None,
    niqe: Path | None,
    also: tuple[str, ...],
    metrics: tuple[str, ...],
    paper: bool,
    text: bool,
    flow: str,
    as_json: bool,
    table_file: Path | None,
    overwrite: bool,
) -> None:
    """Score RESULT against REFERENCE: two videos, two images, or two folders of images.

    Images are paired by name, ignoring extensions and suffixes like _x4. Two image sequences also get the scores of
    videos. Without REFERENCE, the flicker and the detail of a video are measured.
    A score that was named and cannot be computed is an error.
    """
    by_flag = {"lpips": lpips, "niqe": niqe, "text": text}
    named = list(dict.fromkeys([*metrics, *also, *(name for name, value in by_flag.items() if value)]))
    if reference is None:
        given = {"--paper": paper, "--also": also, "--text": text, "--lpips": lpips, "--niqe": niqe}
        refuse_without_reference(result, [*(flag for flag, value in given.items() if value), *metrics])
    elif is_one_image(result) and (needing := [name for name in metrics if name in OF_VIDEOS]):
        raise click.UsageError(f"{needing[0]} needs two videos or image sequences, and {result} is one image")
    if table_file is not None:
        check_table(table_file, overwrite)

    from osediff_video.metrics.table import PAPER, PYIQA, add_frechet, find_scorers

    usual = METRICS if reference else WITHOUT_REFERENCE
    built_in = [*(metrics or (PAPER if paper else usual)), *(["lpips"] if lpips else [])]
    of_pyiqa = list(dict.fromkeys([*also, *(PYIQA if paper else ()), *(("niqe",) if niqe else ())]))
    scorers, missing = find_scorers(
        [name for name in of_pyiqa if name != "fid"],
        lpips,
        niqe,
        strict=not paper,
        text=text,
        with_lpips=not OF_LPIPS.isdisjoint(built_in),
        needs_lpips=not OF_LPIPS.isdisjoint(metrics),
    )
    table = score(result, reference, scorers, flow, built_in, is_video=not OF_VIDEOS.isdisjoint(metrics))
    if reference and "fid" in of_pyiqa:
        add_frechet(table, result, reference, strict=not paper)
    lacking = [name for name in named if name not in table.means]
    table.missing = {name: NEEDS.get(name, UNDEFINED) for name in lacking} | missing | table.missing
    if paper:
        table = table.only(list(dict.fromkeys([*PAPER, *named])))
    if table.unpaired:
        say(f"note: {len(table.unpaired)} images have no partner and are left out: {', '.join(table.unpaired[:3])}")
    if table_file is not None:
        from image_core.storage.files import write_whole

        write_whole(table_file, table.as_csv())
    tell(table, as_json)
    if lacking:
        raise click.ClickException(f"no score for {', '.join(lacking)}: {table.missing[lacking[0]]}")


def is_one_image(path: Path) -> bool:
    from osediff_video.sources.animation import is_single_image

    return is_single_image(path)


def refuse_without_reference(result: Path, asked: list[str]) -> None:
    """Raise UsageError unless the flags and metrics can score a file by itself."""
    if is_image(result) and not is_pattern(result):
        raise click.UsageError("an image needs a REFERENCE; only videos are measured without one")
    if needing := [name for name in asked if name not in WITHOUT_REFERENCE]:
        raise click.UsageError(f"{needing[0]} needs a REFERENCE; without one there are {', '.join(WITHOUT_REFERENCE)}")


def score(
    result: Path, reference: Path | None, scorers: "Scorers", flow: str, names: list[str], is_video: bool
) -> "Table":
    """Score two images, two folders or two videos. is_video: as in `score_sequences`. Raises OseDiffError."""
    from osediff_video.metrics.table import Table, score_pair
    from osediff_video.workflow.inspect.scores import score_sequences, score_videos

    if reference and is_one_image(result):
        row = score_pair(result, reference, scorers, names)
        return Table({result.name: row}, dict(row))
    if reference and result.is_dir() and reference.is_dir():
        return score_sequences(result, reference, scorers, find_estimator(flow), names, say, is_video)
    return Table({}, score_videos(result, reference, scorers, find_estimator(flow), names, say))


def tell(table: "Table", as_json: bool) -> None:
    """Print the means with their definitions, and why others are missing; as JSON every image too."""
    from osediff_video.metrics.table import definition
    from osediff_video.metrics.video import VIDEO_DEFINITIONS

    definitions = {name: VIDEO_DEFINITIONS.get(name, definition(name)) for name in table.means}
    if as_json:
        facts = {"mean": table.means, "images": table.images, "definitions": definitions, "missing": table.missing}
        click.echo(json.dumps(facts))
        return
    for name, value in table.means.items():
        write(f"{name:14} {value:10.4f}  {definitions[name]}")
    reasons: dict[str, list[str]] = {}
    for name, reason in table.missing.items():
        reasons.setdefault(reason.removeprefix(f"the metric {name}: "), []).append(name)
    for reason, names in reasons.items():
        say(f"without {', '.join(names)}: {reason}")


def check_table(path: Path, overwrite: bool) -> None:
    """Refuse a table that cannot be written, before the work. Raises OutputError."""
    from image_core.errors import OutputError

    if path.exists() and not overwrite:
        raise OutputError(f"{path}: already exists; add --overwrite to replace it")
    if not path.absolute().parent.is_dir():
        raise OutputError(f"{path.parent}: no such folder; create it first")


def find_estimator(flow: str) -> "Estimator":
    from osediff_video.metrics.video import dense_flow

    if flow == "dis":
        return dense_flow

    from image_core.models.download.raft import find_raft

    weights = find_raft(flow)

    from osediff_video.flow.raft import load_raft  # imports torch

    return load_raft(weights)
