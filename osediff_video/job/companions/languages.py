"""Recognise the language that people and programs add to the name of a subtitle or an audio file."""

import locale
import re

from osediff_video.files.target import fold_name

LONG_CODES = (
    "ara ben bos bul cat ces chi chs cht cze dan deu dut ell eng est eus fas fil fin fra fre ger glg gre heb hin hrv "
    "hun ice ind isl ita jpn kor lav lit mkd msa nld nob nor per pob pol por ron rum rus slk slo slv spa srp swe tam "
    "tel tha tur ukr urd vie zho"
)
LANGUAGES = {*locale.locale_alias, *LONG_CODES.split(), "chinese", "hindi", "indonesian", "ukrainian", "vietnamese"}
"""Names and codes of two letters are in Python's table of locales."""

DETAIL = re.compile(r"(track)?\d+|[A-Z]{2}|(?i:forced|sdh|cc|default|full|hans|hant|latn)")
"""What stands beside a language: the number of a track, a region, a script, or the kind of subtitles."""

ENDING = re.compile(r"[-_ ]+(?P<tag>[^.]+)(?P<rest>\..+)")


def is_language(word: str) -> bool:
    return len(word) > 1 and word.lower() in LANGUAGES


def find_language_ending(name: str, stem: str) -> str | None:
    """Return an ending such as ".de.srt" for a name that continues a folded stem as "Film_de.srt" does."""
    starts = (at for at, letter in enumerate(name) if letter in "-_ " and fold_name(name[:at]) == stem)
    ending = ENDING.fullmatch(name, next(starts, len(name)))
    if ending is None:
        return None
    tag = re.sub(r"[][()]", "", ending["tag"])
    words = re.split(r"[-_ ]+", tag)
    fits = any(map(is_language, words)) and all(is_language(word) or DETAIL.fullmatch(word) for word in words)
    return f".{tag}{ending['rest']}" if fits else None
