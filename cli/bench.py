"""Define the command `osediff-video bench`."""

import json
from pathlib import Path
from typing import Any

import click

from cli.help import OUTPUT, command, option
from cli.model_options import choice_options
from cli.printing import say, write

BENCH = "Measurement"
COLUMNS = {
    "case": "case", "program": "program", "processes": "processes", "steady_fps": "fps", "speedup": "speed-up",
    "first_frame_s": "start, s", "gpu_percent": "GPU, %", "gpu_mb": "VRAM, MB",
}  # fmt: skip


@command()
@click.argument("source", required=False, type=click.Path(path_type=Path))
@option(
    BENCH,
    "--case",
    "cases",
    type=click.Choice(["x4", "x2", "sd21", "sd21-compiled"]),
    multiple=True,
    help="Measure only this on a CUDA or ROCm GPU; repeatable. x4 and x2 are the default job beside realesr-general "
    "in the usual loop and the encoder alone. sd21 runs beside plain diffusers, with seeded weights.",
)
@option(
    BENCH,
    "--against",
    type=click.Choice(["lanczos", "span", "peer", "plain"]),
    multiple=True,
    help="Program to run in turns with upscale; repeatable. lanczos is FFmpeg's scaler, span the model of --span in "
    "onnxruntime, peer realesr-animevideov3 in ncnn, plain the same model in a plain loop. With lanczos or span the "
    "default model is lite-x2.",
)
@option(
    BENCH,
    "--span",
    "span_file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="ONNX file for --against span, such as 2xLiveActionV1_SPAN.onnx.",
)
@option(
    BENCH,
    "--frames",
    type=click.IntRange(1),
    help="Number of frames to upscale.  [default: all of SOURCE; else 96 for x2, 72 for x4; 384 for a --case]",
)
@option(
    BENCH,
    "--peer-frames",
    type=click.IntRange(2),
    help="Stop span, peer and plain after this many frames, and extrapolate their time.",
)
@option(
    BENCH,
    "--rounds",
    type=click.IntRange(1),
    default=3,
    show_default=True,
    help="Whole runs of each program; medians are shown.",
)
@option(
    BENCH,
    "--tune",
    is_flag=True,
    help="Find the fastest engine and number of workers on this CPU, and let later runs of lite use them.",
)
@choice_options
@option(OUTPUT, "--json", "as_json", is_flag=True, help="Print one JSON object on standard output.")
def bench(source: Path | None, against: tuple[str, ...], rounds: int, tune: bool, as_json: bool, **values: Any) -> None:
    """Measure a model here: its size, and whole runs on the video SOURCE or on a synthetic clip.

    That is 960x540 to 1080p for the x2 models, else 320x180 to 720p. Every program encodes with x264 medium, CRF 16.
    On a CUDA or ROCm GPU, a table of the cases x4, x2 and sd21 follows, unless a model or a program is named.
    A job that is long enough for several processes runs once, for x4, x2 and the synthetic clip on a CPU, unless it
    would take too long.
    """
    cases = values.pop("cases")
    is_default = not (tune or against) and {values[name] for name in ("model", "precision", "engine")} == {"auto"}
    if cases and not is_default:
        raise click.UsageError(
            "--case measures the defaults; leave out --tune, --against, --model, --precision, --engine"
        )
    if tune and (source is not None or against or values["frames"]):
        raise click.UsageError("--tune measures by itself; leave SOURCE, --against and --frames out")
    if values["span_file"] and "span" not in against:
        raise click.UsageError("--span names the model of --against span; add that")
    if values["peer_frames"] and not set(against) - {"lanczos"}:
        raise click.UsageError("--peer-frames needs --against span, peer or plain")

    from image_core.device.choice import choose_device_name
    from image_core.models.catalogue import resolve_tier
    from osediff_video.workflow.bench import gpu, measure
    from osediff_video.workflow.bench import tune as tuning

    row: dict[str, Any] = {}
    if is_default and (device := choose_device_name(values["device"])).startswith("cuda"):
        row = gpu.bench_gpu(cases or gpu.USUAL_CASES, device, source, values["frames"], rounds, say)
    elif cases:
        raise click.UsageError("--case needs a CUDA or ROCm GPU; osediff-video doctor shows what was found")
    if tune:
        model = "lite" if resolve_tier(values["model"]) == "auto" else values["model"]
        row = tuning.tune(model, report=say)
    elif not cases:
        row |= measure.bench(values.pop("model"), source=source, against=against, rounds=rounds, report=say, **values)
    if as_json:
        click.echo(json.dumps(row))
        return
    table = row.pop("table", [])
    for name, value in lines(row, ""):
        write(f"{name:32} {value}")
    for entry in [COLUMNS, *table] if table else []:
        case, program, *numbers = ("" if entry.get(key) is None else entry[key] for key in COLUMNS)
        write(f"{case:28}{program:16}" + "".join(f"{number:>11}" for number in numbers))


def lines(row: dict[str, Any], before: str) -> list[tuple[str, object]]:
    """Return what a row holds as names and values, those of inner tables behind their table's name."""
    found: list[tuple[str, object]] = []
    for name, value in row.items():
        found += lines(value, f"{before}{name} ") if isinstance(value, dict) else [(before + name, value)]
    return found
