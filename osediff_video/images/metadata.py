"""Hold what an image file says besides its pixels, and decide which of it a format can take."""

from dataclasses import dataclass, replace

from osediff_video.files.suffixes import CINEMA_IMAGES
from osediff_video.images.dpx import DpxHeader
from osediff_video.images.exr import ExrHeader
from osediff_video.images.phone import NOTHING, Attached
from osediff_video.images.png import Chunk
from osediff_video.metadata import photoshop
from osediff_video.metadata.photoshop import Resource
from osediff_video.metadata.xmp import Names, strip_padding
from osediff_video.metadata.xmp_geometry import resize_xmp

JPEG, TIFF = (".jpg", ".jpeg"), (".tif", ".tiff")
BARE = (".bmp", *CINEMA_IMAGES)
"""Formats without a colour profile, EXIF and XMP."""
TEXTS = (b"tEXt", b"zTXt", b"iTXt")
ORDINARY_COLORS = {b"gAMA": (45455, 45454), b"cICP": (0x010D0001,)}
"""Values that mean sRGB, which need not be named when they go."""

COLOR_NAMES = {b"gAMA": "its gamma (gAMA)", b"cICP": "its colour space tag (cICP)"}
SEGMENT_BYTES = 65533
"""What one segment of a JPEG can hold."""

XMP_HEADER, EXTENDED_XMP_HEADER = b"http://ns.adobe.com/xap/1.0/\0", b"http://ns.adobe.com/xmp/extension/\0"
XMP_ROOM = SEGMENT_BYTES - len(XMP_HEADER)
APP0, COMMENT = 0xE0, 0xFE

Segment = tuple[int, bytes]
"""The marker and the content of a JPEG segment."""

CinemaHeader = DpxHeader | ExrHeader

Loss = tuple[str, str]
"""What is lost, and the suffix of a format that would keep it, if any."""


@dataclass(frozen=True)
class Metadata:
    """Hold what a file says besides its pixels, profile and EXIF.

    dpi: dots per inch, across and down.
    xmp: the XMP packet.
    comment: of a JPEG or GIF.
    texts: the chunks of a PNG that are copied as they are, such as text.
    colors: chunks of a PNG on what its numbers mean.
    others: names of what no target keeps.
    attached: what lies behind the image, which only a JPEG takes over.
    iptc: IPTC-IIM records, with captions and keywords.
    resources: Photoshop's, which may hold the same records.
    segments: the further segments of a JPEG, such as extended XMP.
    header: of a DPX or an EXR.
    is_uncompressed: a TIFF is written so, as editors need it for playback.
    """

    dpi: tuple[float, float] | None = None
    xmp: bytes | None = None
    comment: bytes | None = None
    texts: tuple[Chunk, ...] = ()
    colors: tuple[Chunk, ...] = ()
    others: tuple[str, ...] = ()
    attached: Attached = NOTHING
    iptc: bytes | None = None
    resources: tuple[Resource, ...] = ()
    segments: tuple[Segment, ...] = ()
    header: CinemaHeader | None = None
    is_uncompressed: bool = False

    def resize(self, size: tuple[int, int], factors: tuple[float, float]) -> Metadata:
        """Return it for a new width and height; the size on paper stays. factors: across and down."""
        return replace(
            self,
            dpi=self.dpi and (self.dpi[0] * factors[0], self.dpi[1] * factors[1]),
            xmp=self.xmp and resize_xmp(self.xmp, size, factors),
            resources=tuple(photoshop.scale_resolution(resource, *factors) for resource in self.resources),
            header=self.header and resize_header(self.header, size, factors),
        )

    def pack_resources(self) -> bytes:
        """Return Photoshop's resources with the IPTC records among them."""
        if self.iptc and photoshop.find_resource(self.resources, photoshop.IPTC) is None:
            return photoshop.pack_resources([Resource(photoshop.IPTC, self.iptc), *self.resources])
        return photoshop.pack_resources(self.resources)

    def fit(self, suffix: str) -> tuple[Metadata, list[Loss]]:
        """Return what a file with this suffix can hold, and what is lost."""
        result = self
        lost = [(name, "") for name in self.others]
        for step in (fit_header, fit_png_chunks, fit_segments, fit_xmp, fit_iptc, fit_comment):
            result, more = step(result, suffix)
            lost += more
        return result, lost


def resize_header(header: CinemaHeader, size: tuple[int, int], factors: tuple[float, float]) -> CinemaHeader:
    """Return it for a new width and height. A stretch beyond rounding changes the pixel aspect ratio."""
    stretch = factors[0] / factors[1]
    is_stretched = abs(stretch - 1) > 1 / size[0] + 1 / size[1]
    return (header.with_aspect(header.aspect / stretch) if is_stretched else header).resize(size)


def fit_header(metadata: Metadata, suffix: str) -> tuple[Metadata, list[Loss]]:
    header = metadata.header
    if header is None or header.suffix == suffix:
        return metadata, []
    return replace(metadata, header=None), [(header.content, header.suffix)]


def fit_png_chunks(metadata: Metadata, suffix: str) -> tuple[Metadata, list[Loss]]:
    if suffix == ".png":
        return metadata, []
    keywords = [body.partition(b"\0")[0].decode("latin-1")[:40] for kind, body in metadata.texts if kind in TEXTS]
    kinds = [kind.decode("latin-1") for kind, _ in metadata.texts if kind not in TEXTS]
    names = [f"text ({', '.join(keywords[:5])}{', ...' * (len(keywords) > 5)})"] if keywords else []
    names += [f"further PNG metadata ({', '.join(dict.fromkeys(kinds))})"] if kinds else []
    for kind, body in metadata.colors:
        if kind in ORDINARY_COLORS and int.from_bytes(body) not in ORDINARY_COLORS[kind]:
            names.append(COLOR_NAMES[kind])
    return replace(metadata, texts=(), colors=()), [(name, ".png") for name in names]


def fit_segments(metadata: Metadata, suffix: str) -> tuple[Metadata, list[Loss]]:
    if suffix in JPEG or not metadata.segments:
        return metadata, []
    xmp = metadata.xmp and Names(metadata.xmp).remove(metadata.xmp, "xmpNote:HasExtendedXMP")
    names = dict.fromkeys(name_segment(*segment) for segment in metadata.segments)
    return replace(metadata, segments=(), xmp=xmp), [(name, ".jpg") for name in names]


def name_segment(marker: int, content: bytes) -> str:
    if content.startswith(EXTENDED_XMP_HEADER):
        return "extended XMP, such as a depth map"
    return "further comments" if marker == COMMENT else f"a camera's or an editor's own data (APP{marker - APP0})"


def fit_xmp(metadata: Metadata, suffix: str) -> tuple[Metadata, list[Loss]]:
    if not metadata.xmp:
        return metadata, []
    if suffix in BARE:
        return replace(metadata, xmp=None), [("captions, ratings and keywords (XMP)", ".png")]
    if suffix not in JPEG or len(metadata.xmp) <= XMP_ROOM:
        return metadata, []
    if len(short := strip_padding(metadata.xmp)) <= XMP_ROOM:
        return replace(metadata, xmp=short), []
    return replace(metadata, xmp=None), [("captions, ratings and keywords (XMP of over 64 KB)", ".png")]


def fit_iptc(metadata: Metadata, suffix: str) -> tuple[Metadata, list[Loss]]:
    if suffix in (*JPEG, *TIFF, ".png"):
        return metadata, []
    names = ["captions and keywords (IPTC)"] if metadata.iptc else []
    if any(resource.number != photoshop.IPTC for resource in metadata.resources):
        names.append("Photoshop's paths and settings")
    return replace(metadata, iptc=None, resources=()), [(name, ".png") for name in names]


def fit_comment(metadata: Metadata, suffix: str) -> tuple[Metadata, list[Loss]]:
    if not metadata.comment or suffix == ".png" or (suffix in JPEG and len(metadata.comment) <= SEGMENT_BYTES):
        return metadata, []
    return replace(metadata, comment=None), [("the comment", ".png")]


def describe_losses(lost: list[Loss]) -> list[str]:
    """Return a sentence for the losses of each remedy."""
    sentences = []
    for remedy in dict.fromkeys(remedy for _, remedy in lost):
        names = "; ".join(name for name, own in lost if own == remedy)
        sentences.append(f"lost: {names}" + (f"; write {remedy} to keep that" if remedy else ""))
    return sentences
