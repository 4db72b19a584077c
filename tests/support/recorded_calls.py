"""Record what the library is called with by a command, without the work.

With an option exactly one of the arguments changes, to the value of the option. That the library means what it is
told is tested where the library is.
"""

from dataclasses import dataclass, fields, is_dataclass
from fractions import Fraction
from pathlib import Path

import click
from click.testing import CliRunner

from cli.main import cli
from osediff_video.options import Order


def commands(group, words=()):
    """Yield the words and the command of every leaf."""
    for name in group.list_commands(click.Context(group)):
        command = group.get_command(click.Context(group), name)
        if isinstance(command, click.Group):
            yield from commands(command, (*words, name))
        else:
            yield " ".join((*words, name)), command


OPTIONS = {
    words: {max(one.opts, key=len) for one in command.params if isinstance(one, click.Option)}
    for words, command in commands(cli)
}


class WorkBeginsError(Exception):
    """Ends a command where its work would begin."""


def flat(value, name=""):
    """Return every plain value in a call by its dotted name."""
    if is_dataclass(value) and not isinstance(value, type):
        return {
            key: one
            for field in fields(value)
            for key, one in flat(getattr(value, field.name), f"{name}.{field.name}").items()
        }
    return {name: value}


def recorder(calls, label, names, ends=False, result=None):
    """Return a function that records its arguments, the positional ones under `names`; of an order what it holds."""

    def function(*arguments, **named):
        given = dict(zip(names, arguments, strict=False)) | named
        for key, value in given.items():
            if not callable(value):
                value = value[0] if key == "orders" else value
                calls.update(flat(value, label if isinstance(value, Order) else f"{label}.{key}"))
        if ends:
            raise WorkBeginsError
        return result

    return function


MODEL_CALL, VIDEO, ENCODING = "load.options", "run.options", "run.encoding"


@dataclass(frozen=True)
class Row:
    """Words to add, and what they change: {dotted name: value}."""

    words: list
    changes: dict


def model(field, value):
    return {f"{MODEL_CALL}.{field}": value}


def video(field, value):
    return {f"{VIDEO}.{field}": value}


SHARED = {
    "--scale": Row(["--scale", "3"], model("scale", 3.0)),
    "--strength": Row(["--strength", "0.4"], model("strength", 0.4)),
    "--adaptive": Row(["--adaptive"], model("adaptive", True)),
    "--guidance": Row(["--guidance", "3"], model("guidance", 3.0)),
    "--negative-prompt": Row(
        ["--guidance", "3", "--negative-prompt", "blurry"], model("negative_prompt", "blurry") | model("guidance", 3.0)
    ),
    "--lora-scale": Row(["--lora-scale", "0.2"], model("lora_scale", 0.2)),
    "--color-fix": Row(["--color-fix", "adain"], model("color_fix", "adain")),
    "--keep-tones": Row(["--keep-tones"], model("keep_tones", True)),
    "--prompt": Row(["--prompt", "a cat"], model("prompt", "a cat")),
    "--prompt-mode": Row(["--prompt-mode", "fixed"], model("prompt_mode", "fixed")),
    "--batch": Row(["--batch", "3"], model("batch", 3)),
    "--tile": Row(["--tile", "256"], model("tile_px", 256)),
    "--tiny-decoder": Row(["--tiny-decoder", "TINY"], model("tiny_decoder", "TINY")),
    "--compile": Row(["--compile"], model("compile", True)),
    "--fast": Row(["--fast"], model("fast", True)),
    "--model": Row(["--model", "other"], {"load.model": "other"}),
    "--device": Row(["--device", "cuda:1"], {"load.device": "cuda:1"}),
    "--engine": Row(["--engine", "openvino"], {"load.engine": "openvino"}),
    "--precision": Row(["--precision", "bf16"], {"load.precision": "bf16"}),
    "--size": Row(["--size", "300x100"], video("size", "300x100") | {"load.any_factor": True}),
    "--start": Row(["--start", "1:02.5"], video("start_s", Fraction(125, 2))),
    "--end": Row(["--end", "2:00"], video("end_s", Fraction(120))),
    "--fps": Row(["--fps", "30000/1001"], video("fps", Fraction(30000, 1001))),
    "--deinterlace": Row(["--deinterlace", "on"], video("deinterlace", "on")),
    "--keep-rotation": Row(["--keep-rotation"], video("keep_rotation", True)),
    "--allow-damaged": Row(["--allow-damaged"], video("allow_damaged", True)),
    "--temporal": Row(["--temporal", "latent"], video("temporal", "latent")),
    "--temporal-strength": Row(["--temporal-strength", "0.2"], video("temporal_strength", 0.2)),
    "--fuse": Row(["--fuse"], video("fuse", True)),
    "--flow": Row(["--flow", "RAFT"], video("flow", "RAFT")),
    "--cuts": Row(["--cuts", "off"], video("cuts", "off")),
    "--shots": Row(["--shots", "SHOTS"], video("shots", "SHOTS")),
    "--strict": Row(["--strict"], video("strict", True)),
    "--record": Row(["--no-record"], video("record", False)),
    "--pipe-format": Row(["--pipe-format", "nut"], video("pipe_format", "nut")),
    "--realtime": Row(["--realtime"], video("realtime", True)),
    "--latency": Row(["--realtime", "--latency", "2"], video("latency_s", 2.0) | video("realtime", True)),
    "--uncertainty": Row(["--uncertainty", "MAPS"], video("uncertainty", "MAPS")),
    "--draws": Row(["--draws", "3"], video("draws", 3)),
    "--seed": Row(["--seed", "9"], video("seed", 9)),
    "--codec": Row(["--codec", "x265"], {f"{ENCODING}.codec": "x265"}),
    "--crf": Row(["--crf", "40"], {f"{ENCODING}.crf": 40.0}),
    "--preset": Row(["--preset", "slow"], {f"{ENCODING}.preset": "slow"}),
    "--pix-fmt": Row(["--pix-fmt", "yuv444p"], {f"{ENCODING}.pix_fmt": "yuv444p"}),
    "--encoder-option": Row(["--encoder-option", "g=2"], {f"{ENCODING}.options": {"g": "2"}}),
    "--overwrite": Row(["--overwrite"], {"run.overwrite": True}),
    "--output": Row(["--output", "OTHER.mkv"], {"run.target": Path("OTHER.mkv")}),
    "--restart": Row(["--restart"], {"run.restart": True}),
    "--at": Row(["--at", "0.5"], {"run.at_s": Fraction(1, 2)}),
    "--seconds": Row(["--seconds", "2.5"], {"run.seconds": Fraction(5, 2)}),
}


PRINTED = {"--json", "--estimate"}
"""Changes what is said, not what is done; tested with what is said."""


OF_RESULTS = {"--on-done"}
"""Begins when the work has ended; tests/video/test_watch.py."""


OF_LIBRARIES = {"--only-below", "--between", "--background", "--name"}
"""Choose files, names and hours; tests/commands/test_library.py."""


OF_FILES = {"--preset-file"}
"""Changes the defaults of all others; tests/commands/test_presets.py."""


OF_A_FARM = {
    "--segments",
    "--allow-mixed",
    "--workers",
    "--cluster",
    "--worker-cores",
    "--ship-input",
    "--allow-public",
}
"""Leave the way of `upscale_video`; tested below."""


NOT_OF_PREVIEW = {"--output", "--overwrite"}


def invoke(*words, code=None):
    outcome = CliRunner().invoke(cli, [str(word) for word in words])
    if code is not None:
        assert outcome.exit_code == code, outcome.output
    elif not isinstance(outcome.exception, WorkBeginsError):
        raise AssertionError(outcome.output) from outcome.exception
    return outcome.output


def difference(before, after):
    return {key: after.get(key) for key in before.keys() | after.keys() if before.get(key) != after.get(key)}
