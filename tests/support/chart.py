"""A test chart, written and read by FFmpeg alone, which believes the tags."""

from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
from av.filter import Graph

from osediff_video.media.color import EXACT

WIDTH, HEIGHT = 128, 96
GREYS = [(value,) * 3 for value in (0, 8, 16, 64, 128, 200, 240, 255)]
COLORS = [(39, 199, 60), (200, 60, 40), (40, 60, 200), (220, 200, 40)]
SPOT, RED = (slice(74, 86), slice(58, 70)), (200, 50, 50)
BACKGROUND = 95
"""About as bright as the spot, which therefore lies in chroma alone."""


@dataclass(frozen=True)
class Kind:
    """How a source stores the chart. tags: matrix, primaries and transfer."""

    pix_fmt: str = "yuv420p"
    tags: tuple[int, int, int] = (1, 1, 1)
    full_range: bool = False
    siting: str = "left"
    aspect: Fraction = Fraction(1)
    codec: str = "libx264"
    suffix: str = ".mp4"
    rotation: int = 0


def chart() -> np.ndarray:
    image = np.full((HEIGHT, WIDTH, 3), BACKGROUND, np.uint8)
    image[:32], image[32:64], image[SPOT] = np.repeat(GREYS, 16, 0), np.repeat(COLORS, 32, 0), RED
    return image


def scaled(frame: av.VideoFrame, options: str, pix_fmt: str) -> av.VideoFrame:
    graph = Graph()
    size = f"video_size={frame.width}x{frame.height}:pix_fmt={frame.format.name}:time_base=1/25"
    source = graph.add("buffer", f"{size}:colorspace={int(frame.colorspace)}:range={int(frame.color_range)}")
    scale = graph.add("scale", f"flags=bicubic+accurate_rnd+full_chroma_int+full_chroma_inp{options}")
    graph.link_nodes(source, scale, graph.add("format", pix_fmt), graph.add("buffersink")).configure()
    graph.vpush(frame)
    return graph.vpull()


def write_chart(folder: Path, kind: Kind, frames: int = 3, image: np.ndarray | None = None) -> Path:
    """Write a video that shows the chart upright."""
    path = folder / f"chart{kind.suffix}"
    coded = np.ascontiguousarray(np.rot90(chart() if image is None else image, -kind.rotation // 90))
    options = f":out_color_matrix={kind.tags[0]}:out_range={'pc' if kind.full_range else 'tv'}" * bool(kind.tags[0])
    frame = scaled(av.VideoFrame.from_ndarray(coded, "rgb24"), f"{options}:out_chroma_loc={kind.siting}", kind.pix_fmt)
    settings = {"chroma_sample_location": kind.siting} | ({"qp": "0"} if "x264" in kind.codec else {})
    with av.open(str(path), "w") as container:
        stream = container.add_stream(kind.codec, rate=25, options=settings)
        context = stream.codec_context
        context.width, context.height, context.pix_fmt = frame.width, frame.height, kind.pix_fmt
        context.colorspace, context.color_primaries, context.color_trc = kind.tags
        context.color_range, context.sample_aspect_ratio = 2 if kind.full_range else 1, kind.aspect
        if kind.rotation:
            stream.set_display_rotation(kind.rotation)
        for number in range(frames):
            frame.pts, frame.time_base = number, Fraction(1, 25)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))
    return path


@dataclass(frozen=True)
class Seen:
    """What a player shows. image: RGB in 0 to 255. tags: primaries and transfer."""

    image: np.ndarray
    aspect: float
    tags: tuple[int, int]

    @property
    def patches(self) -> np.ndarray:
        """The middle of each grey and each colour."""
        height, width = self.image.shape[:2]
        places = [(1 / 6, (n + 0.5) / 8) for n in range(8)] + [(1 / 2, (n + 0.5) / 4) for n in range(4)]
        points = [(round(y * height), round(x * width)) for y, x in places]
        return np.array([self.image[y - 3 : y + 3, x - 3 : x + 3].mean(axis=(0, 1)) for y, x in points])

    @property
    def spot_error(self) -> float:
        """How far the spot lies from its place, in pixels of this image."""
        height, width = self.image.shape[:2]
        red = self.image[..., 0] - self.image[..., 1]
        red[: height * 70 // HEIGHT] = 0
        red[red < 0.1 * red.max()] = 0
        y, x = ((axis + 0.5) * red for axis in np.indices(red.shape))
        return max(abs(y.sum() / red.sum() - height * 80 / HEIGHT), abs(x.sum() / red.sum() - width / 2))


def look(path: Path) -> Seen:
    """Decode the first frame of a video or an image."""
    with av.open(str(path)) as container:
        stream = container.streams.video[0]
        frame = next(container.decode(stream))
        aspect = float(stream.sample_aspect_ratio or 1) * frame.width / frame.height
        if "mov" in container.format.name and stream.codec_context.name in ("prores", "vp9"):
            frame = scaled(frame, ":in_chroma_loc=left", "gbrpf32le")  # by their specifications; FFmpeg does not tell
        image = frame.reformat(format="gbrpf32le", dst_color_range="JPEG", interpolation=EXACT).to_ndarray() * 255
        return Seen(image, aspect, (int(frame.color_primaries), int(frame.color_trc)))
