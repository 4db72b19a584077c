"""Change the times in a file of text subtitles, and keep all its other bytes, whatever their encoding."""

import math
import re
from codecs import BOM_UTF8
from fractions import Fraction
from pathlib import Path

from osediff_video.media.cut import Cut
from osediff_video.media.probe import probe
from osediff_video.media.slow_motion import slow_ass_event

CLOCK = rb"(?:\d+:)?\d+:\d+(?:[.,:]\d+)?"
LINE = rb"(?<![^\r\n])"
BREAK = rb"(?:\r\n?|\n)"
REST = rb"[^\r\n]*" + BREAK + b"?"
LABEL = rb"(?:\d+[ \t]*|(?:(?<=\n\n)|(?<=\n\r\n))[^\r\n]+)" + BREAK
EXACT_CLOCK = rb"(?:\d+:\d+:\d+(?:[.,:]\d+)?|\d+:\d+[.,]\d+)"  # a line of text may begin with 10:15
ARROW = rb"[ \t]*-->[ \t]*"
COMMA = rb",(?=\d+:\d+(?::\d+)?[.,]\d+[ \t]*(?:[\r\n]|\Z))"  # of SubViewer and YouTube
HEAD = LINE + rb"(?:%s)??[ \t]*(%s)%s(%s)" % (LABEL, EXACT_CLOCK, ARROW, EXACT_CLOCK)
BLOCK = HEAD + rb"(?s:.*?)(?=%s|\Z)" % HEAD
COMMA_BLOCK = BLOCK.replace(ARROW, rb"(?:%s|%s)" % (ARROW, COMMA))
EVENT = LINE + rb"(?:Dialogue|Comment):[^,]*, *(%s), *(%s)" % (CLOCK, CLOCK) + REST
FRAMES = LINE + rb"\{(\d+)\}\{(\d*)\}" + REST
XML_CLOCK = rb'"(\d+:\d+:\d+\.\d+)"'
PARAGRAPH = rb"(?s)<(?:\w+:)?p\b[^>]*?\sbegin=%s[^>]*?\send=%s.*?</(?:\w+:)?p>\s*" % (XML_CLOCK, XML_CLOCK)
SYNC = rb"(?is)<sync\s+start\s*=\s*\"?(\d+)().*?(?=<sync\s+start\s*=\s*\"?(\d+)|</body|\Z)"
CUES = {
    ".srt": BLOCK, ".vtt": BLOCK, ".sbv": COMMA_BLOCK, ".sub": COMMA_BLOCK, ".ass": EVENT, ".ssa": EVENT,
    ".idx": LINE + rb"timestamp: *(%s)()" % CLOCK + REST,
    ".ttml": PARAGRAPH, ".smi": SYNC, ".sami": SYNC,
}  # fmt: skip
"""Patterns of a cue, by suffix. The first two groups are its start and its end, which may be empty."""

FRAME_RATE = re.compile(rb"\{[01]\}\{[01]\}(\d+(?:\.\d+)?)\s")
"""How MicroDVD, which counts frames, may state their rate."""


def retime_subtitles(data: bytes, suffix: str, cut: Cut, video: Path) -> bytes:
    """Return the subtitles of a video for a cut; nothing if it has none. Raises ValueError or MediaError."""
    if b"\0" in data[:4]:
        codec = "utf-16-be" if data.startswith((b"\xfe\xff", b"\0")) else "utf-16-le"
        text = data.decode(codec, "surrogatepass").encode(errors="surrogatepass")
        return retime_subtitles(text, suffix, cut, video).decode(errors="surrogatepass").encode(codec, "surrogatepass")
    text = data.removeprefix(BOM_UTF8)
    head = data[: len(data) - len(text)]
    text = apply_delays(text) if suffix == ".idx" else text
    pattern = CUES[suffix]
    per_s = Fraction(1000)
    if re.match(FRAMES, text):
        pattern = FRAMES
        stated = FRAME_RATE.match(text)
        per_s = (stated and Fraction(stated[1].decode())) or probe(video).frame_rate
        head += b"{1}{1}%.3f\n" % float(per_s)
        text = text[stated.end() :].lstrip() if stated else text
    if not re.search(pattern, text) or (suffix == ".ttml" and has_other_times(text)):
        raise ValueError("its times cannot be read")
    text = re.sub(pattern, lambda cue: retime_cue(cue, suffix, cut, per_s), text)
    return head + text if re.search(pattern, text) else b""


def apply_delays(idx: bytes) -> bytes:
    """Return the index of VobSub with its delays in the timestamps. They add up until the next language."""
    lines = []
    delay_s = Fraction(0)
    for line in idx.splitlines(keepends=True):
        if delay := re.match(rb"delay: *([-+]?)(%s)" % CLOCK, line):
            delay_s += parse_time(delay[2], Fraction(1)) * (-1 if delay[1] == b"-" else 1)
        elif cue := re.match(CUES[".idx"], line):
            time_s = max(Fraction(0), parse_time(cue[1], Fraction(1)) + delay_s)
            lines.append(line.replace(cue[1], format_time(time_s, cue[1], Fraction(1)), 1))
        else:
            delay_s = Fraction(0) if line.startswith(b"id:") else delay_s
            lines.append(line)
    return b"".join(lines)


def has_other_times(ttml: bytes) -> bool:
    """Return whether TTML has times beside those of its paragraphs, or counts in frames or ticks."""
    return len(re.findall(rb"\s(?:begin|end|dur)\s*=", ttml)) != 2 * len(re.findall(PARAGRAPH, ttml))


def retime_cue(cue: re.Match[bytes], suffix: str, cut: Cut, per_s: Fraction) -> bytes:
    """Return a cue with the result's times, or nothing outside the cut. per_s: the rate of plain numbers."""

    def move(time: bytes) -> bytes:
        time_s = min(max(parse_time(time, per_s), cut.shift_s), cut.end_s or math.inf)
        return time and format_time(Fraction(time_s - cut.shift_s) * cut.slowdown, time, per_s)

    end = cue[3] if cue.re.pattern == SYNC else cue[2]  # in SAMI, a cue lasts until the next
    start_s = parse_time(cue[1], per_s)
    if start_s >= (cut.end_s or math.inf) or (start_s < cut.shift_s and parse_time(end or b"", per_s) <= cut.shift_s):
        return b""
    text = cue.string[cue.end(2) : cue.end()]
    if suffix in (".ass", ".ssa") and cut.slowdown != 1:
        text = slow_ass_event(text, cut.slowdown)
    if suffix == ".vtt":
        text = re.sub(rb"(?<=<)%s(?=>)" % CLOCK, lambda time: move(time[0]), text)
    before = cue.string[cue.start() : cue.start(1)]
    return before + move(cue[1]) + cue.string[cue.end(1) : cue.start(2)] + move(cue[2]) + text


def parse_time(time: bytes, per_s: Fraction) -> Fraction:
    """Return the seconds of a plain number, or of a time such as 01:02:03,456."""
    if b":" not in time:
        return int(time or 0) / per_s
    clock, _, decimals = split_decimals(time)
    seconds = sum(int(part) * 60**place for place, part in enumerate(reversed(clock.split(b":"))))
    return seconds + Fraction(int(decimals or 0), 10 ** len(decimals))


def format_time(time_s: Fraction, like: bytes, per_s: Fraction) -> bytes:
    """Return a time in the notation of another."""
    if b":" not in like:
        return b"%d" % round(time_s * per_s)
    clock, point, decimals = split_decimals(like)
    digits = 2 if len(decimals) == 2 else 3
    seconds, fraction = divmod(round(time_s * 10**digits), 10**digits)
    hours = b"%d" % (seconds // 3600)
    clock = hours.zfill(clock.index(b":")) + b":%02d:%02d" % divmod(seconds % 3600, 60)
    return clock + (point or b",") + b"%0*d" % (digits, fraction)


def split_decimals(time: bytes) -> tuple[bytes, bytes, bytes]:
    found = re.fullmatch(rb"(\d+:\d+(?::\d+)?)([.,:]?)(\d*)", time)
    assert found is not None
    return found[1], found[2], found[3]
