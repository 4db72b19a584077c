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

SEPARATORS = "-_ "
ENDING = re.compile(r"[-_ ]+(?P<tag>[^.]+)(?P<rest>\..+)")
WORD = re.compile(r"(?<![^\W_])[a-z]{2}[-_](?:[A-Z]{2}|Han[st]|Latn)(?![^\W_])|[^][()._ -]+")
"""A language and its region or script, as in pt-BR, are one word."""


def is_language(word: str) -> bool:
    return len(word) > 1 and word.partition("-")[0].lower() in LANGUAGES


def list_words(label: str) -> list[str]:
    return [word.replace("_", "-") for word in WORD.findall(label)]


def is_language_tag(label: str) -> bool:
    """Return whether a label names a language, and beside it only details of a track."""
    words = list_words(label)
    return any(map(is_language, words)) and all(is_language(word) or DETAIL.fullmatch(word) for word in words)


def split_label(label: str) -> list[str]:
    """Return a label such as 2_English in parts, if it names a language. Jellyfin finds one only between dots."""
    words = list_words(label)
    has_language = is_language_tag(label) or any(len(word) > 2 and is_language(word) for word in words)
    return words if has_language else [label]


def find_language_ending(name: str, stem: str) -> str | None:
    """Return an ending such as ".de.srt" for a name that continues a folded stem as "Film_de.srt" does."""
    starts = (at for at, letter in enumerate(name) if letter in SEPARATORS and fold_name(name[:at]) == stem)
    ending = ENDING.fullmatch(name, next(starts, len(name)))
    if ending is None or not is_language_tag(ending["tag"]):
        return None
    return ".".join(["", *list_words(ending["tag"])]) + ending["rest"]
