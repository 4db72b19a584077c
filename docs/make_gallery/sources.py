"""Write the damaged files that the gallery's commands read, from clean material."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from fractions import Fraction
from itertools import islice
from pathlib import Path

import av
import numpy as np
from PIL import Image

from benchmarks.support.color_damage import fade_image
from benchmarks.support.film_damage import draw_dirt, draw_flicker
from train.data.encoders import encoder_options

Frames = list[av.VideoFrame]
BT709 = 1


def filter_frames(frames: Iterable[av.VideoFrame], filters: str) -> Frames:
    """Pass frames through a chain of FFmpeg's filters."""
    frames = list(frames)
    graph = av.filter.Graph()
    first = frames[0]
    time_base = Fraction(1, 25)
    source = graph.add_buffer(width=first.width, height=first.height, format=first.format, time_base=time_base)
    steps = [graph.add(*step.split("=", 1)) for step in filters.split(",")]
    graph.link_nodes(source, *steps, graph.add("buffersink")).configure()
    for number, frame in enumerate(frames):
        frame.pts = number
        frame.time_base = time_base
        graph.vpush(frame)
    graph.vpush(None)
    results = []
    while True:
        try:
            results.append(graph.vpull())
        except av.EOFError:
            return results


def write_video(path: Path, frames: Frames, fps: int, codec: str, quality: int) -> None:
    """Encode BT.709 frames at a constant quality."""
    options = encoder_options(codec, quality, "medium")
    if frames[0].interlaced_frame:
        options["flags"] = "+ildct+ilme"
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, fps, options=options)
        context = stream.codec_context
        context.width = frames[0].width
        context.height = frames[0].height
        context.colorspace = context.color_primaries = context.color_trc = BT709
        context.thread_count = 1
        for number, frame in enumerate(frames):
            frame.pts = number
            frame.time_base = Fraction(1, fps)
            frame.pict_type = av.video.frame.PictureType.NONE  # or the encoder copies the material's frame types
            container.mux(stream.encode(frame))
        container.mux(stream.encode())


def interlace_frames(frames: Frames) -> Frames:
    """Weave the top field of each even frame with the bottom field of the next one."""
    fields = filter_frames(frames, "setfield=tff,separatefields")
    return filter_frames((field for number, field in enumerate(fields) if number % 4 in (0, 3)), "weave")


def age_film(frames: Frames) -> Frames:
    """Return 4:2:0 frames in black and white, with dirt and flicker."""
    rng = np.random.default_rng(0)
    height = frames[0].height
    planes = np.stack([frame.to_ndarray() for frame in frames])
    dirty = draw_dirt(planes[:, :height], rng)
    planes[:, :height] = draw_flicker(dirty, rng, is_local=False)
    planes[:, height:] = 128
    return [av.VideoFrame.from_ndarray(frame, "yuv420p") for frame in planes]


@dataclass(frozen=True)
class Video:
    """Some frames of a file of the data, after FFmpeg's `filters`, `damage` and an encoder."""

    name: str
    material: str
    frames: range
    filters: str
    fps: int = 30
    codec: str = "libx264"
    quality: int = 20
    damage: Callable[[Frames], Frames] | None = None

    def write(self, data: Path, path: Path) -> None:
        with av.open(str(data / self.material)) as container:
            chosen = islice(container.decode(video=0), self.frames.start, self.frames.stop, self.frames.step)
            frames = filter_frames(chosen, f"{self.filters},format=yuv420p")
        if self.damage:
            frames = self.damage(frames)
        write_video(path, frames, self.fps, self.codec, self.quality)


@dataclass(frozen=True)
class Photo:
    """A photograph of the data, reduced to `size` and saved as JPEG."""

    name: str
    material: str
    size: tuple[int, int]
    quality: int
    is_faded: bool = False

    def write(self, data: Path, path: Path) -> None:
        with Image.open(data / self.material) as original:
            image = original.convert("RGB").resize(self.size, Image.Resampling.BICUBIC)
        if self.is_faded:
            image = Image.fromarray(fade_image(np.asarray(image)))
        image.save(path, quality=self.quality)
