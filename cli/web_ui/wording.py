"""Name the web UI's controls: in place of flags in help texts, and in a hint after an error or a warning."""

import re
from functools import cache

from cli.web_ui.form import Control, control_name, form
from osediff_video import option_specs

PHRASES = {
    "--scale or --size": "--size",
    "--temporal off": "--temporal 0",
    "--temporal is off": "--temporal is 0",
    "--crop auto": "automatic crop",
}
"""Help that is worded for a command, beyond the name of its flag."""

OTHER_FLAGS = {"--model": "model", "--preset-file": "preset", "--output": "name"}
TIMELINE = {"start": "the start of the selection", "end": "the end of the selection"}
FLAG = re.compile(r"(?<![^\s(])--(no-)?([a-z][a-z-]*)(?![\w-]|\.\w)(?: ([\w.:]*\w))?")
FIELD = re.compile(r"^([a-z_]+)(?= must | \S+ needs |: )")


@cache
def map_flags() -> dict[str, str]:
    """Return the name of each flag's control. The form has only some of them."""
    return {spec.flag: control_name(spec.name) for spec in option_specs()} | OTHER_FLAGS


def add_hint(message: str) -> str:
    """Return a message unchanged, followed by the controls of the options that it names."""
    names = {match[1]: control_name(match[1]) for match in FIELD.finditer(message)}
    for match in FLAG.finditer(message):
        flag = f"--{match[2]}"
        names[flag] = map_flags().get(flag, "")
    labels = {name: f'"{control.label}"' for name, control in form().items()} | TIMELINE
    hints = [f"{option} is {labels[name]}" for option, name in names.items() if name in labels]
    return f"{message} (Here, {'; '.join(hints)}.)" if hints else message


def reworded(message: str) -> str:
    """Return a help text with controls in place of options. An option without a control is marked as such."""
    for phrase, words in PHRASES.items():
        message = message.replace(phrase, words)
    names = map_flags()

    def of_flag(match: re.Match[str]) -> str:
        name, rest = names.get(f"--{match[2]}", ""), f" {match[3]}" if match[3] else ""
        if name in TIMELINE:
            return TIMELINE[name] + rest
        if name not in form():  # an unknown flag may be another program's
            return f"the command line's {match[0]}" if name else match[0]
        return f"{form()[name].label} off{rest}" if match[1] else with_value(form()[name], match[3])

    return FLAG.sub(of_flag, message)


def with_value(control: Control, word: str | None) -> str:
    """Return the label of a control and the word that followed its flag, which may be one of its choices."""
    choice = dict(control.choices).get(word) if word else None
    return " ".join(filter(None, [control.label, f'"{choice}"' if choice else word]))
