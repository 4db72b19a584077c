"""Define the command `osediff-video finetune`."""

import math
import os
from pathlib import Path

import click

from cli.activity import showing_activity
from cli.help import OUTPUT, command, option
from cli.printing import say
from cli.train import TRAINING, format_step, stopping_with_advice, write_line
from osediff_video.options.quoting import quote_argument


@command()
@click.argument("high", type=click.Path(path_type=Path))
@option(OUTPUT, "-o", "--output", required=True, type=click.Path(path_type=Path), help="Bundle to write.")
@option(
    TRAINING,
    "--low",
    type=click.Path(path_type=Path),
    help="Low-quality versions of the same files, by name. They may be 1 to 4.5 times smaller, and slightly cropped.",
)
@option(
    TRAINING,
    "--model",
    help="Model to start from: a bundled one, sd21, or a bundle.  [default: lite-x2 for pairs up to x3, else lite]",
)
@option(
    TRAINING,
    "--minutes",
    type=click.FloatRange(0, math.inf, min_open=True, max_open=True),
    default=10,
    show_default=True,
    help="Time for all of it; the schedule is fitted to it.",
)
@option(TRAINING, "--device", default="auto", show_default=True, help="Hardware: cpu, cuda, cuda:1, mps or xpu.")
def finetune(high: Path, output: Path, low: Path | None, model: str | None, minutes: float, device: str) -> None:
    """Adapt a model to the good images or videos in HIGH, and show whether that helped.

    Without --low, the low-quality sources are simulated. Some files or scenes are held out, and the best checkpoint is
    compared with the starting model on them. The folder OUTPUT.training gets pictures of that, and the recipe, which
    `train` also takes. Run the command again to resume it, or with more minutes to train on.
    """
    if math.isnan(minutes):
        raise click.BadParameter("expected a number", param_hint="'--minutes'")
    # torch's threads would spin while they wait, which is many times slower beside any other busy program
    os.environ.setdefault("OMP_WAIT_POLICY", "PASSIVE")
    with showing_activity("loading torch") as activity, stopping_with_advice():
        from train import finetune as api

        result = api.finetune(
            high,
            output,
            low=low,
            model=model,
            minutes=minutes,
            report=say,
            progress=lambda values: write_line(format_step(values)),
            activity=activity,
            device=device,
            workers=None,
        )
    comparison = result.comparison
    for line in ("", *comparison.format_table(), "", comparison.verdict):
        write_line(line)
    write_line(f"{comparison.pictures[0].parent}: pictures of both models")
    advice = f"use it with --model {quote_argument(str(output))}"
    if not comparison.helped:
        longer = f"train on with --minutes {2 * minutes:g}"
        advice = f"keep using {comparison.start}, or {longer}, or try more material with another --output"
    write_line(f"{output}: written from step {result.step} of {result.steps}; {advice}")
