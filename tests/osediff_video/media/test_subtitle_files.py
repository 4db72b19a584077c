"""Files of text subtitles get the times of a trim or of slow motion, and keep their other bytes."""

from fractions import Fraction

import pytest

from osediff_video.media.cut import Cut
from osediff_video.media.subtitle_files import retime_subtitles

CUT = Cut(Fraction(2), Fraction(5), slowdown=Fraction(2))
SRT = (
    "1\n00:00:00,100 --> 00:00:01,000\ngone\n\nalso gone\n\n"
    "2\n00:00:01,500 --> 00:00:02,500 X1:5\nCafé at 00:00:03,000\n1984\n\n"
    "3\n00:00:04,000 --> 00:00:09,000\n<i>late</i>\n\n"
    "4\n00:00:05,000 --> 00:00:06,000\ngone\n",
    "2\n00:00:00,000 --> 00:00:01,000 X1:5\nCafé at 00:00:03,000\n1984\n\n"
    "3\n00:00:04,000 --> 00:00:06,000\n<i>late</i>\n\n",
)
TIMES = "10:15,10:45 and 11:15\n10:15 --> 10:45\n1:10:15,1:10:45\n"
"""Lines of text that resemble the head of a cue."""
FORMATS = [
    (".srt", "1\n0:0:1.5-->0:0:2\na\n2\n00:00:03 --> 00:00:04.5\nb", "2\n00:00:02,000 --> 00:00:05.000\nb"),
    (
        ".vtt",
        "WEBVTT\n\nintro\n00:01.000 --> 00:02.000\na\n\nnext\n00:03.000 --> 00:04.000 line:0\nb <00:03.500>c\n",
        "WEBVTT\n\nnext\n00:00:02.000 --> 00:00:04.000 line:0\nb <00:00:03.000>c\n",
    ),
    (
        ".ass",
        "[Events]\nDialogue: 0,0:00:00.00,0:00:01.00,,a\nDialogue: 0,0:00:03.00,0:00:04.25,,{\\k10}b\n[Fonts]\n",
        "[Events]\nDialogue: 0,0:00:02.00,0:00:04.50,,{\\k20}b\n[Fonts]\n",
    ),
    (
        ".idx",
        "id: en\ntimestamp: 00:00:01:000, filepos: 000\ntimestamp: 00:00:03:250, filepos: 800\n",
        "id: en\ntimestamp: 00:00:02:500, filepos: 800\n",
    ),
    (
        ".idx",
        "id: en\ndelay: 00:00:03:000\ntimestamp: 00:00:01:000, filepos: 0\ndelay: -00:00:00:500\n"
        "timestamp: 00:00:02:000, filepos: 8\nid: de\ntimestamp: 00:00:03:000, filepos: 9\n",
        "id: en\ntimestamp: 00:00:04:000, filepos: 0\n"
        "timestamp: 00:00:05:000, filepos: 8\nid: de\ntimestamp: 00:00:02:000, filepos: 9\n",
    ),
    (".srt", f"1\n00:00:03,000 --> 00:00:04,000\n{TIMES}", f"1\n00:00:02,000 --> 00:00:04,000\n{TIMES}"),
    (".sbv", f"0:00:03.000,0:00:04.000\n{TIMES}", f"0:00:02.000,0:00:04.000\n{TIMES}"),
    (".sami", "<SYNC Start=1000>b<SYNC Start=3000>c", "<SYNC Start=0>b<SYNC Start=2000>c"),
    (".sub", "{1}{1}25\n{0}{25}a\n{75}{100}b\n", "{1}{1}25.000\n{50}{100}b\n"),
    (".sub", "00:00:01.00,00:00:02.00\na\n\n00:00:03.00,00:00:04.00\nb\n", "00:00:02.00,00:00:04.00\nb\n"),
    (
        ".ttml",
        '<div><p begin="00:00:00.5" end="00:00:01.0">a</p>\n<p begin="00:00:03.000" end="00:00:04.000">b</p></div>',
        '<div><p begin="00:00:02.000" end="00:00:04.000">b</p></div>',
    ),
    (
        ".smi",
        "<BODY><SYNC Start=0>a<SYNC Start=1000>b<SYNC Start=3000>c<SYNC Start=6000>d</BODY>",
        "<BODY><SYNC Start=0>b<SYNC Start=2000>c</BODY>",
    ),
]


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize(
    ("mark", "codec"),
    [("", "cp1252"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be"), ("", "utf-16-le")],
)
def test_the_text_keeps_its_bytes(newline, mark, codec):
    before, after = ((mark + text.replace("\n", newline)).encode(codec) for text in SRT)
    assert retime_subtitles(before, ".srt", CUT, None) == after


@pytest.mark.parametrize(("suffix", "before", "after"), FORMATS)
def test_each_format_gets_the_times_of_the_result(suffix, before, after):
    assert retime_subtitles(before.encode(), suffix, CUT, None).decode() == after


def test_a_part_without_cues_gives_nothing_and_unknown_times_are_refused():
    assert retime_subtitles(SRT[0].encode(), ".srt", Cut(Fraction(60)), None) == b""
    with pytest.raises(ValueError, match="times"):
        retime_subtitles(b"[10][20]text", ".sub", CUT, None)


@pytest.mark.parametrize("other", ['<p begin="5s" end="6s">b</p>', '<div begin="00:00:01.0"/>', '<p dur="1s"/>'])
def test_ttml_is_never_retimed_in_part(other):
    text = f'<p begin="00:00:03.000" end="00:00:04.000">a</p>{other}'
    with pytest.raises(ValueError, match="times"):
        retime_subtitles(text.encode(), ".ttml", CUT, None)
