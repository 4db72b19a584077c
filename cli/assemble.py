"""Define the command `osediff-video assemble`."""

from pathlib import Path

import click

from cli.help import OUTPUT, READING, command, option
from cli.video_options import overwrite_option, verbose_option


@command()
@click.argument("target", type=click.Path(path_type=Path))
@option(
    READING,
    "--source",
    type=click.Path(path_type=Path),
    help="Path of the input on this machine.  [default: the planned one]",
)
@overwrite_option
@verbose_option
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Report as JSON events on standard output.")
def assemble(target: Path, source: Path | None, overwrite: bool, as_json: bool) -> None:
    """Join the segments of TARGET that `upscale --segments` has encoded.

    All settings are those that `plan` was given; segments that are missing are named.
    """
    from cli.jobs.progress import JsonTeller, Teller
    from osediff_video.farm.joining import assemble_job

    teller = (JsonTeller if as_json else Teller)(source or target)
    result = assemble_job(target, source=source, overwrite=overwrite, progress=teller.progress)
    teller.done(result)
    if not (result.complete and (result.verification is None or result.verification.ok)):
        raise SystemExit(1)
