"""Reword the library's messages, which name flags and fields, with the labels of the web UI's controls."""

import re

from cli.web_ui.form import Control, control_name, form
from osediff_video import option_specs

PHRASES = {
    "--deinterlace on is single-rate": 'Deinterlace "Single rate" avoids that',
    "--scale or --size": "--size",
    "leave out --pix-fmt": "set --pix-fmt to Auto",
    "--temporal off": "--temporal 0",
    "--temporal is off": "--temporal is 0",
    "--crop auto": "automatic crop",
    "with --strict": "with --strict on,",
    "without --strict": "with --strict off",
    ", or --overwrite": "",
    "se --restart to start over": "se another file name to start over",
    "run the same command again": "click Retry",
}
"""Advice that is worded for a command, beyond the name of its flag."""

OTHER_FLAGS = {"--model": "model", "--preset-file": "preset", "--output": "name"}
TIMELINE = {"start": "the start of the selection", "end": "the end of the selection"}
FLAG = re.compile(r"(?<![^\s(])--(no-)?([a-z][a-z-]*)(?![\w-]|\.\w)(?: ([\w.:]*\w))?")
FIELD = re.compile(r"^([a-z_]+)(?= must | \S+ needs |: )")


def reworded(message: str) -> str:
    """Return a message with controls in place of options. An option without a control is marked as such."""
    for phrase, words in PHRASES.items():
        message = message.replace(phrase, words)
    names = {spec.flag: control_name(spec.name) for spec in option_specs()} | OTHER_FLAGS

    def of_flag(match: re.Match[str]) -> str:
        name, rest = names.get(f"--{match[2]}", ""), f" {match[3]}" if match[3] else ""
        if name in TIMELINE:
            return TIMELINE[name] + rest
        if name not in form():  # an unknown flag may be another program's
            return f"the command line's {match[0]}" if name else match[0]
        return f"{form()[name].label} off{rest}" if match[1] else with_value(form()[name], match[3])

    def of_field(match: re.Match[str]) -> str:
        control = form().get(control_name(match[1]))
        return control.label if control else match[0]

    return FLAG.sub(of_flag, FIELD.sub(of_field, message))


def with_value(control: Control, word: str | None) -> str:
    """Return the label of a control and the word that followed its flag, which may be one of its choices."""
    choice = dict(control.choices).get(word) if word else None
    return " ".join(filter(None, [control.label, f'"{choice}"' if choice else word]))
