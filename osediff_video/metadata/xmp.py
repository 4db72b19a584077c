"""Find and change single properties of an XMP packet, as attributes or as elements.

No XML parser is involved: all other bytes stay as they are, in any encoding, and entities are never expanded.
"""

import re
from collections.abc import Callable
from contextlib import suppress
from typing import Concatenate

NAMESPACES = {
    "tiff": "http://ns.adobe.com/tiff/1.0/",
    "exif": "http://ns.adobe.com/exif/1.0/",
    "xmp": "http://ns.adobe.com/xap/1.0/",
    "xmpDM": "http://ns.adobe.com/xmp/1.0/DynamicMedia/",
    "stDim": "http://ns.adobe.com/xap/1.0/sType/Dimensions#",
    "stArea": "http://ns.adobe.com/xmp/sType/Area#",
    "mwg-rs": "http://www.metadataworkinggroup.com/schemas/regions/",
    "MPReg": "http://ns.microsoft.com/photo/1.2/t/Region#",
    "Iptc4xmpExt": "http://iptc.org/std/Iptc4xmpExt/2008-02-29/",
    "acdsee-rs": "http://ns.acdsee.com/regions/",
    "acdsee-stArea": "http://ns.acdsee.com/sType/Area#",
    "acdsee-stDim": "http://ns.acdsee.com/sType/Dimensions#",
    "crs": "http://ns.adobe.com/camera-raw-settings/1.0/",
    "GPano": "http://ns.google.com/photos/1.0/panorama/",
    "GImage": "http://ns.google.com/photos/1.0/image/",
    "GDepth": "http://ns.google.com/photos/1.0/depthmap/",
    "xmpNote": "http://ns.adobe.com/xmp/note/",
}
"""By their usual prefixes, which a packet may replace with its own."""

DECLARATION = re.compile(rb"xmlns:([\w.-]+)\s*=\s*[\"']([^\"'<]*)")
NUMBER = re.compile(rb"\s*([-+]?(?:\d{1,12}\.?\d*|\.\d+)(?:[eE][-+]?\d\d?)?)(?:/([1-9]\d{0,11}))?\s*")
PACKET_START, PACKET_END = b"<x:xmpmeta", b"</x:xmpmeta>"


class Names:
    """Find properties such as "tiff:Orientation" in a packet or a part of it, under the packet's own prefixes.

    What follows the colon of a name is a regular expression.
    """

    def __init__(self, packet: bytes) -> None:
        self.declared = set(DECLARATION.findall(packet))

    def _spell(self, name: str) -> bytes:
        usual, local = name.split(":", 1)
        prefixes = {usual.encode(), *(prefix for prefix, uri in self.declared if uri == NAMESPACES[usual].encode())}
        return b"(?:%s):%s" % (b"|".join(map(re.escape, sorted(prefixes))), local.encode())

    def _compile(self, name: str) -> re.Pattern[bytes]:
        spelled = self._spell(name)
        return re.compile(rb"(<%s(?:\s[^<>]*)?(?<!/)>|\s%s\s*=\s*[\"'])([^<>\"']*)" % (spelled, spelled))

    def _may_hold(self, xmp: bytes, name: str) -> bool:
        """Return whether a name may occur, which is much quicker than the search itself."""
        return re.search(name[name.index(":") :].encode(), xmp) is not None

    def get_text(self, xmp: bytes, name: str) -> bytes | None:
        found = self._compile(name).search(xmp) if self._may_hold(xmp, name) else None
        return found[2] if found else None

    def get_number(self, xmp: bytes, name: str) -> float | None:
        return parse_number(self.get_text(xmp, name) or b"")

    def change_text(self, xmp: bytes, name: str, change: Callable[[bytes], bytes]) -> bytes:
        if not self._may_hold(xmp, name):
            return xmp
        return self._compile(name).sub(lambda found: found[1] + change(found[2]), xmp)

    def change_number(self, xmp: bytes, name: str, change: Callable[[float], float]) -> bytes:
        """Apply `change` to each numeric value of a property. One that stays the same keeps its spelling."""

        def change_value(text: bytes) -> bytes:
            old = parse_number(text)
            if old is None or (new := change(old)) == old:
                return text
            return b"%d/1000" % round(new * 1000) if b"/" in text else format_number(new)

        return self.change_text(xmp, name, change_value)

    def set_number(self, xmp: bytes, name: str, value: float) -> bytes:
        return self.change_number(xmp, name, lambda _: value)

    def change_element(self, xmp: bytes, name: str, change: Callable[[bytes], bytes]) -> bytes:
        """Apply `change` to each element of this name, with its tags and content."""
        if not self._may_hold(xmp, name):
            return xmp
        pattern = rb"(?s)<(%s)(?=[\s/>])(?:[^<>]*/>|(?:(?!<\1[\s/>]).)*?</\1\s*>)" % self._spell(name)
        return re.sub(pattern, lambda found: change(found[0]), xmp)

    def remove(self, xmp: bytes, name: str) -> bytes:
        xmp = self.change_element(xmp, name, lambda _: b"")
        return re.sub(rb"\s%s\s*=\s*(?:\"[^\"]*\"|'[^']*')" % self._spell(name), b"", xmp)


def find_encoding(xmp: bytes) -> str | None:
    """Return the codec of a valid packet in UTF-16 or UTF-32, which older programs wrote; None for any other."""
    if b"\0" not in xmp[:8]:
        return None
    for codec in ("utf-32-le", "utf-32-be", "utf-16-le", "utf-16-be"):
        with suppress(UnicodeError):
            if xmp.decode(codec).lstrip("\ufeff \t\r\n").startswith("<"):
                return codec
    return None


def to_utf8(xmp: bytes) -> bytes:
    codec = find_encoding(xmp)
    return xmp.decode(codec).encode() if codec else xmp


def in_any_encoding[**P](change: Callable[Concatenate[bytes, P], bytes]) -> Callable[Concatenate[bytes, P], bytes]:
    """Let a function that changes UTF-8 packets take the other encodings too, which stay."""

    def change_packet(xmp: bytes, /, *args: P.args, **kwargs: P.kwargs) -> bytes:
        changed = change(to_utf8(xmp), *args, **kwargs)
        return changed.decode().encode(codec) if (codec := find_encoding(xmp)) else changed

    return change_packet


def parse_number(text: bytes) -> float | None:
    """Return the value of a decimal or rational number; None for other text."""
    found = NUMBER.fullmatch(text)
    return float(found[1]) / int(found[2] or 1) if found else None


def format_number(value: float) -> bytes:
    return (b"%.8f" % value).rstrip(b"0").rstrip(b".")


def find_packet(data: bytes) -> bytes | None:
    """Return the last packet in a file whose format is not parsed here (XMP specification, part 3, "scanning")."""
    start = data.rfind(PACKET_START)
    end = data.find(PACKET_END, start)
    return data[start : end + len(PACKET_END)] if 0 <= start < end else None


def strip_padding(xmp: bytes) -> bytes:
    """Return the packet without the white space that is reserved for later edits."""
    content, mark, rest = xmp.rpartition(b"<?xpacket end")
    return content.rstrip() + mark + rest
