"""Define the options that say how a video is read and encoded. Shared by every command that handles one."""

from collections.abc import Callable
from dataclasses import fields
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from cli.help import ENCODING, FARM, LIBRARY, OUTPUT, READING, SIZE, TEMPORAL, UNCERTAINTY, option, together
from cli.jobs.value_types import EncoderOption, FrameRate, Segments, Time
from cli.model_options import drawing_options
from cli.presets import preset_settings
from osediff_video.encoding import Encoding
from osediff_video.farm.options import FarmOptions
from osediff_video.options import DEINTERLACE, PIPE_FORMATS, TEMPORALS, VideoOptions, parse_size
from osediff_video.workflow.hours import parse_hours

range_options = together([
    option(SIZE, "--start", "start_s", type=Time(), help="Start time, in seconds or h:mm:ss."),
    option(SIZE, "--end", "end_s", type=Time(), help="End time, in seconds or h:mm:ss."),
])  # fmt: skip


def crop_words(words: str | None) -> str | None:
    """Return a crop as `VideoOptions` takes it; "none" overrides that of a preset."""
    return None if words is None or words.lower() in ("none", "off") else words.strip().lower()


reading_options = together([
    option(
        READING, "--fps", type=FrameRate(), default="25", show_default=True,
        help="Frame rate of an image sequence, such as 25 or 30000/1001. A video keeps its own.",
    ),
    option(
        READING, "--deinterlace", type=click.Choice(DEINTERLACE), default=VideoOptions.deinterlace, show_default=True,
        help="Deinterlacing: fields is double rate (bob), on is single rate, film is inverse telecine; auto detects "
        "which is needed.",
    ),
    option(
        READING, "--crop", metavar="auto|WxH+X+Y", callback=lambda _, __, words: crop_words(words),
        help="Part of the frame to keep: auto removes black bars; 720x360+0+60 is 720 wide and 360 high, 0 from the "
        "left and 60 from the top.",
    ),
    option(
        READING, "--keep-rotation/--no-keep-rotation",
        help="Keep the rotation as metadata instead of rotating the frames.",
    ),
    option(
        READING, "--allow-damaged", is_flag=True,
        help="Exit with 0 even if the input is truncated; repeat frames over unreadable ones.",
    ),
    option(
        TEMPORAL, "--temporal", type=click.Choice(TEMPORALS), default=VideoOptions.temporal, show_default=True,
        help="Flicker reduction after the model: pixel blends each frame with the previous one along the optical "
        "flow, latent does so inside the model (slower).",
    ),
    option(
        TEMPORAL, "--fuse/--no-fuse", default=VideoOptions.fuse,
        help="Multi-frame super-resolution before the model: recover detail from earlier frames where the camera "
        "moves; --no-fuse also turns off the recurrence of the x2 models. Needs --temporal.  [default: with the lite "
        "models]",
    ),
    option(
        TEMPORAL, "--temporal-strength", type=float, default=VideoOptions.temporal_strength, show_default=True,
        help="Amount of flicker reduction: the weight of the previous frame in --temporal, between 0 and 1.",
    ),
    option(
        TEMPORAL, "--reuse/--no-reuse", default=VideoOptions.reuse, show_default=True,
        help="With the x2 models, keep the result for frames and regions that differ only by codec noise: faster on "
        "animation, lectures and fixed cameras.",
    ),
    option(
        TEMPORAL, "--flow", default=VideoOptions.flow, show_default=True, metavar="dis|FILE",
        help="Optical flow method for --temporal and --fuse: dis needs no weights, FILE holds RAFT weights.",
    ),
    option(
        TEMPORAL, "--cuts", default=VideoOptions.cuts, show_default=True, metavar="auto|off|FILE",
        help="Scene changes: auto detects them, FILE lists their times, one per line.",
    ),
    option(TEMPORAL, "--shots", metavar="FILE", help="TOML file with settings for individual scenes."),
])  # fmt: skip

map_options = together([
    option(
        UNCERTAINTY, "--uncertainty", metavar="FOLDER", help="Folder for a map of per-pixel uncertainty of each frame.",
    ),
    drawing_options,
])  # fmt: skip


def encoder_preset(_: click.Context, __: click.Parameter, name: str | None) -> str | None:
    """Return the name of an encoder's preset. Raises BadParameter for one of ours."""
    if name is not None:
        from osediff_video.workflow.presets import preset_names

        if name.lower() in preset_names():
            raise click.BadParameter(f"{name} is no preset of an encoder; write --preset-file {name}")
    return name


writing_options = together([
    option(
        ENCODING, "--codec",
        help="Video encoder: x264, x265, av1, vp9, prores, ffv1, an FFmpeg name, or on a GPU nvenc, qsv, amf, "
        "videotoolbox or hardware (the first that opens).  [default: x264; x265 for 10 bit; one with alpha if needed]",
    ),
    option(
        ENCODING, "--crf", type=float,
        help="Constant quality; lower is better and larger.  [default: visually lossless]",
    ),
    option(
        ENCODING, "--bitrate", metavar="RATE",
        help="Average video bitrate instead of --crf, such as 5M or 800k. The video is encoded as a whole at the end.",
    ),
    option(
        ENCODING, "--preset", callback=encoder_preset,
        help="Encoder speed preset, such as slow. For dvd or vhs, see --preset-file.  [default: x264 faster, av1 8]",
    ),
    option(ENCODING, "--pix-fmt", help="Pixel format of the output.  [default: the source's bit depth; av1 10]"),
    option(
        ENCODING, "--encoder-option", "encoder_options", multiple=True, type=EncoderOption(),
        help="Extra encoder option; repeatable.",
    ),
])  # fmt: skip

pipe_option = together([
    option(
        ENCODING, "--pipe-format", type=click.Choice(PIPE_FORMATS), default=VideoOptions.pipe_format, show_default=True,
        help="Container for standard output (--output -).",
    ),
    option(
        OUTPUT, "--realtime", is_flag=True,
        help="Keep up with a live SOURCE on --output -: frames for which the model has no time are only resized.",
    ),
    option(
        OUTPUT, "--latency", "latency_s", type=click.FloatRange(0.05, 60), default=VideoOptions.latency_s,
        show_default=True, help="Seconds that --realtime may write a frame after it is due.",
    ),
])  # fmt: skip

strict_option = option(OUTPUT, "--strict/--no-strict", help="Fail up front if anything would be lost.")
farm_options = together([
    option(
        FARM, "--segments", type=Segments(), metavar="A-B",
        help="Encode only these segments, counted from 0, of a job that `plan` has split.",
    ),
    option(
        FARM, "--workers", type=click.IntRange(1, 10000), metavar="N",
        help="Number of processes on this machine that encode segments, or the most in a cluster.",
    ),
    option(
        FARM, "--cluster", metavar="ADDRESS",
        help="Ray cluster that encodes segments: HOST:PORT, or auto for the one this machine is part of.",
    ),
    option(
        FARM, "--worker-cores", type=click.IntRange(1, 10000), metavar="N",
        help="Cores of each worker without a GPU.  [default: an even share of this machine, in a cluster 4]",
    ),
    option(FARM, "--ship-input", is_flag=True, help="Send each SOURCE to the machines of the cluster, once."),
    option(FARM, "--allow-public", is_flag=True, help="Accept a cluster at a public address, which is dangerous."),
    option(
        FARM, "--allow-mixed", is_flag=True,
        help="Accept machines with another device, CPU, torch or program version; output may not be bit-exact.",
    ),
])  # fmt: skip

date_option = option(
    OUTPUT, "--keep-date/--no-keep-date", help="Give the output the modification time of the source file."
)
record_option = option(
    OUTPUT, "--record/--no-record", default=True, show_default=True,
    help="Write provenance metadata into the output: version, model and scale.",
)  # fmt: skip

overwrite_option = option(OUTPUT, "--overwrite", is_flag=True, help="Replace an existing output.")


def pop_farm(values: dict[str, Any]) -> FarmOptions | None:
    """Take out of `values` what `farm_options` added to it, but for --segments; None where one process does all.

    Raises UsageError.
    """
    workers, cluster, cores = values.pop("workers"), values.pop("cluster"), values.pop("worker_cores")
    ship_input, public, mixed = values.pop("ship_input"), values.pop("allow_public"), values.pop("allow_mixed")
    for name, given in (("--ship-input", ship_input), ("--allow-public", public)):
        if given and cluster is None:
            raise click.UsageError(f"{name} concerns a cluster; add --cluster")
    if workers is None and cluster is None:
        if cores is not None:
            raise click.UsageError("--worker-cores concerns several workers; add --workers or --cluster")
        return None
    return FarmOptions(workers, cluster, cores, ship_input, mixed, public)


def split_command(_: click.Context, __: click.Parameter, words: str | None) -> list[str] | None:
    """Return the words of the command to run on a result. Raises OutputError where there is no such program."""
    if words is None:
        return None

    from osediff_video.workflow.on_done import command_words

    return command_words(words)


on_done_option = option(
    OUTPUT, "--on-done", metavar="COMMAND", callback=split_command,
    help="Command to run on each finished result, whose path is its last argument; no shell reads it.",
)  # fmt: skip


def parsed(parse: Callable[[str], Any]) -> Callable[[click.Context, click.Parameter, str | None], Any]:
    """Return a callback that gives what `parse` makes of the words, and its ValueError as a mistake in typing."""

    def convert(_: click.Context, __: click.Parameter, words: str | None) -> Any:
        try:
            return None if words is None else parse(words)
        except ValueError as error:
            raise click.BadParameter(str(error)) from error

    return convert


library_options = together([
    option(
        LIBRARY, "--only-below", callback=parsed(lambda words: parse_size(words, 9, 16) and words), metavar="SIZE",
        help="Skip videos of this resolution or higher, such as 720p, and earlier outputs of this program.",
    ),
    option(
        LIBRARY, "--between", "hours", callback=parsed(parse_hours), metavar="HH:MM-HH:MM",
        help="Work only during these hours, such as 22:00-07:00, and pause outside them.",
    ),
    option(LIBRARY, "--background", is_flag=True, help="Run at low CPU and disk priority."),
    option(
        LIBRARY, "--name", "naming", type=click.Choice(["size", "media-server"]), default="size", show_default=True,
        help="Name of a result: Film_x4.mkv, or as a version that media servers group with its source: "
        "Film - 1080p.mkv, with its subtitles.",
    ),
])  # fmt: skip


def video_options(values: dict[str, Any]) -> VideoOptions:
    """Take out of `values` what the options of a video added to it; those a command lacks keep their defaults.

    Raises UsageError.
    """
    names = [field.name for field in fields(VideoOptions) if field.name in values]
    try:
        return VideoOptions(**{name: values.pop(name) for name in names}, **preset_settings())
    except ValueError as error:
        raise click.UsageError(str(error)) from error


def encoding(values: dict[str, Any]) -> Encoding:
    """Take out of `values` what `writing_options` added to it. Raises UsageError."""
    ctx = click.get_current_context(silent=True)
    typed = {
        name for name in ("crf", "bitrate") if ctx and ctx.get_parameter_source(name) == ParameterSource.COMMANDLINE
    }
    if len(typed) > 1:
        raise click.UsageError("--crf and --bitrate both set the size of the file; leave one of them out")
    named = {name: values.pop(name) for name in ("codec", "crf", "preset", "pix_fmt", "bitrate")}
    named["bitrate"] = None if "crf" in typed else named["bitrate"]  # a preset's
    try:
        return Encoding(**named, options=dict(values.pop("encoder_options")))
    except ValueError as error:
        raise click.UsageError(str(error)) from error


def check_named_files(options: VideoOptions) -> None:
    """Read the small files that options name, before a model is loaded. Raises OseDiffError."""
    if options.flow != "dis" and not Path(options.flow).is_file():
        from image_core.errors import CheckpointError

        raise CheckpointError(
            f"{options.flow}: no such file; expected weights of RAFT, or --flow dis, which needs none"
        )
    if options.cuts not in ("auto", "off"):
        from osediff_video.shots.cuts import read_cut_list

        read_cut_list(Path(options.cuts))
    if options.shots:
        from osediff_video.shots.shot_list import read_shot_list

        read_shot_list(Path(options.shots))
