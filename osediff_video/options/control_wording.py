"""Name the controls of the web UI in place of options, in its messages and in the report."""

import re

from osediff_video.options.control_labels import CHOICES, LABELS
from osediff_video.options.specs import option_specs

SPECS = {spec.name: spec for spec in option_specs()}
NAMES = {spec.flag: spec.name for spec in option_specs()}
OTHER_CONTROLS = {
    "--model": "Model", "--preset-file": "Preset", "--output": "File name", "--format": "File type",
    "--overwrite": "Replace", "--restart": "Start over",
}  # fmt: skip
PHRASES = {
    "--scale or --size": "--size",
    "--temporal off": "--temporal 0",
    "--temporal is off": "--temporal is 0",
    "--crop auto": "automatic crop",
    "add --overwrite": "choose --overwrite",
    "add --": "set --",
    "write to .mkv": "use --format mkv",
    "--format mkv": "--format MKV",
}
"""What is worded for a command, beyond the name of its flag."""

IN_FILE_NAME = r"[^;:,()]*\w\.[A-Za-z]\w{1,3}\b"
FLAG = re.compile(rf"(?<![^\s(`])--(no-)?([a-z][a-z-]*)(?![\w-]|{IN_FILE_NAME}|\.\w)(?: ([\w.:+]*\w))?")
ENCODERS = {
    "libx264": "H.264", "libx265": "HEVC", "libsvtav1": "AV1", "libvpx-vp9": "VP9", "prores_ks": "ProRes",
    "x264 and x265": "H.264 and HEVC",
}  # fmt: skip
ENCODER = re.compile(rf"(?<![^\s(])({'|'.join(ENCODERS)})(?![\w.-])")
UNUSED_CRF = re.compile(r"(note: )?--crf \S+: without effect")
"""A note that is left out: the control is disabled then, so the value is a preset's."""
FIELD = re.compile(r"^[a-z_]+(?= must | \S+ needs |: )")


def label_option(name: str) -> str:
    return LABELS.get(name, SPECS[name].label)


def name_controls(message: str) -> str:
    """Return a message with controls in place of options. An option without a control is marked as such."""
    for phrase, words in PHRASES.items():
        message = message.replace(phrase, words)
    message = ENCODER.sub(lambda match: ENCODERS[match[0]], message)
    return FLAG.sub(reword_flag, FIELD.sub(reword_field, message))


def reword_field(match: re.Match[str]) -> str:
    name = match[0]
    return label_option(name) if name in SPECS and SPECS[name].web else name


def reword_flag(match: re.Match[str]) -> str:
    is_negated, word = match.group(1, 3)
    flag = f"--{match[2]}"
    rest = f" {word}" if word else ""
    if flag in OTHER_CONTROLS:
        return f"“{OTHER_CONTROLS[flag]}”{rest}"
    if flag not in NAMES:  # it may be another program's
        return match[0]
    name = NAMES[flag]
    if not SPECS[name].web:
        return f"the command line's {match[0]}"
    if is_negated:
        return f"“{label_option(name)}” off{rest}"
    if choice := CHOICES.get(name, {}).get(word):
        return f"“{label_option(name)}: {choice}”"
    if word and word[0].isdigit():
        return f"“{label_option(name)}: {word}”"
    return f"“{label_option(name)}”{rest}"
