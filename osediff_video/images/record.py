"""Write into a result what was done with it: one sentence, without a path, a user or a prompt."""

import re
from dataclasses import dataclass
from html import escape
from importlib.metadata import version

SENTENCE = re.compile(r"(?:Upscaled [\d.]+x|Restored) with osediff-video [^\s,]+, model [^\n<\"]+")
MODEL = re.compile(r"(.+?) [0-9a-f]{16}\b")
"""How `Upscaler.identity` begins."""

CREDENTIALS = b"c2pa\0\x11\0\x10\x80\0\0\xaa\0\x38\x9b\x71"
"""Marks the store of Content Credentials in a file of any format (C2PA 2.1, 11.1.4.2)."""

CREDENTIALS_NAME = "proof of origin (Content Credentials, C2PA)"

VOCABULARY = "http://cv.iptc.org/newscodes/digitalsourcetype/"
GENERATED = ("trainedAlgorithmicMedia", "compositeWithTrainedAlgorithmicMedia")
"""Digital source types of images that a generative model made or changed, which enlarging does not undo."""

EMPTY_XMP = (
    '<?xpacket begin="\ufeff" id="W5M0MpCehiHzreSzNTczkc9d"?><x:xmpmeta xmlns:x="adobe:ns:meta/">'
    '<rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#"></rdf:RDF></x:xmpmeta><?xpacket end="w"?>'
).encode()
SOURCE_TYPE = re.compile(
    rb"\s+Iptc4xmpExt:DigitalSourceType=([\"'])(?P<a>.*?)\1"
    rb"|<Iptc4xmpExt:DigitalSourceType>(?P<b>.*?)</Iptc4xmpExt:DigitalSourceType>",
    re.S,
)
EVENT = '<rdf:li xmlns:stEvt="http://ns.adobe.com/xap/1.0/sType/ResourceEvent#"'
OUR_EVENT = re.compile(EVENT.encode() + rb"[^>]* with osediff-video [^>]*/>")
HISTORY_END = re.compile(rb"</rdf:Seq>\s*</xmpMM:History>")


@dataclass(frozen=True)
class Record:
    """Hold what was done. text: the sentence. generative: by a model that invents texture."""

    text: str
    generative: bool = False


def describe(identity: str, before: int, after: int) -> str | None:
    """Return the sentence on a model that made `after` rows of `before`; None where it was no model.

    identity: as in `Upscaler`.
    """
    model = MODEL.match(identity)
    if model is None:
        return None
    done = "Restored" if after == before else f"Upscaled {after / before:.3g}x"
    return f"{done} with osediff-video {version('osediff-video')}, model {model[1][:60]}"


def find_record(text: str) -> str | None:
    """Return the sentence that a text holds."""
    found = SENTENCE.search(text)
    return found[0] if found else None


def with_sentence(text: str, sentence: str) -> str:
    """Return a comment with the sentence at its end, and none of an earlier run."""
    return "\n".join(filter(None, (SENTENCE.sub("", text).strip(), sentence)))


def with_record(xmp: bytes | None, record: Record) -> bytes:
    """Return an XMP packet with an event in its history, and the kind of source by IPTC's vocabulary.

    A packet that is not written as usual is returned as it is.
    """
    packet = OUR_EVENT.sub(b"", xmp or EMPTY_XMP)
    if b"</rdf:RDF>" not in packet:
        return packet
    kind = "compositeWithTrainedAlgorithmicMedia" if record.generative else "algorithmicallyEnhanced"
    if (former := SOURCE_TYPE.search(packet)) is not None:
        word = (former["a"] or former["b"] or b"").decode("utf-8", "replace").strip().rpartition("/")[2]
        kind = word if word in GENERATED else kind
        packet = SOURCE_TYPE.sub(b"", packet)
    event = f'{EVENT} stEvt:action="edited" stEvt:parameters="{escape(record.text)}"/>'
    history = ""
    if HISTORY_END.search(packet):
        packet = HISTORY_END.sub(lambda end: event.encode() + end[0], packet, count=1)
    else:
        history = f"<xmpMM:History><rdf:Seq>{event}</rdf:Seq></xmpMM:History>"
    block = (
        '<rdf:Description rdf:about="" xmlns:xmpMM="http://ns.adobe.com/xap/1.0/mm/"'
        ' xmlns:Iptc4xmpExt="http://iptc.org/std/Iptc4xmpExt/2008-02-29/"'
        f' Iptc4xmpExt:DigitalSourceType="{VOCABULARY}{kind}">{history}</rdf:Description>'
    )
    head, end, tail = packet.rpartition(b"</rdf:RDF>")
    return head + block.encode() + end + tail
