"""Open a container, choose its video stream, and read packets over damage."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from fractions import Fraction
from pathlib import Path

import av
from av.audio.stream import AudioStream
from av.container import InputContainer
from av.packet import Packet
from av.stream import Disposition, Stream
from av.video.stream import VideoStream

from image_core.errors import MediaError
from image_core.storage.reading import describe_failure, open_input
from osediff_video.files.suffixes import PIPE
from osediff_video.media.accessors import get_stream, read_rational
from osediff_video.media.demuxing.feed import Feed
from osediff_video.media.demuxing.fragments import without_fragments
from osediff_video.media.demuxing.hevc_layers import hide_unreadable_layers
from osediff_video.media.demuxing.programme import Programme, find_programme
from osediff_video.media.demuxing.stdin import Replay, standard_input
from osediff_video.media.demuxing.successors import excuse_switches, join_successors
from osediff_video.media.demuxing.timeline import with_browser_delays, with_true_stamps

DECODER_THREADS = 4
IO_TIMEOUT_S = 60.0
MOST_UNREADABLE = 100
FILE = "file:"
"""The protocol of FFmpeg that names a file."""

FAR_AHEAD = {"analyzeduration": "120000000", "probesize": "200000000"}
"""How far to look for streams: microseconds and bytes."""

LOCAL = {"protocol_whitelist": "file,crypto,data"}
"""What a playlist may refer to. It is FFmpeg's default for a file name, but a file object has no limit."""

PLAYLISTS = ("hls", "dash", "concat", "imf")
"""Formats for which FFmpeg itself opens other files."""

FEEDS: dict[InputContainer, Feed] = {}
"""The files of the open containers."""


def ffmpeg_name(path: Path) -> str:
    """Return the name under which FFmpeg opens a file, and nothing else: a bare name may look like an address."""
    return f"{FILE}{path.absolute()}"


def reason(error: Exception) -> str:
    """Return FFmpeg's own words, without its number and the path that our message already names."""
    return getattr(error, "strerror", None) or str(error)


@contextmanager
def open_container(
    path: Path, *, packets_only: bool = False, programme: Programme | None = None
) -> Iterator[InputContainer]:
    """Open a video for reading; `-` is standard input. Raises MediaError for anything that cannot be opened.

    packets_only: FFmpeg decodes no frame to learn the pixel format and the reordering, which is most of the time.
    programme: what another process has found in a transport stream.
    """
    if path != PIPE:
        refuse_missing(path)
    with open_demuxer(path, {"skip_frame": "all"} if packets_only else {}, programme) as container:
        if path == PIPE or not hides_streams(container):
            yield container
            return
    with open_demuxer(path, FAR_AHEAD, programme) as container:
        yield container


def refuse_missing(path: Path) -> None:
    """Raise MediaError for a folder, and for a missing or empty file."""
    if path.is_dir():
        raise MediaError(f"{path}: is a folder; expected a video")
    if not path.exists():
        raise MediaError(f"{path}: no such file")
    if path.is_file() and path.stat().st_size == 0:
        raise MediaError(f"{path}: is empty (0 bytes)")


@contextmanager
def open_demuxer(
    path: Path, options: dict[str, str], programme: Programme | None, window: range | None = None
) -> Iterator[InputContainer]:
    """Open a container. A failed read raises ReadError at the end, in place of whatever else it has caused."""
    with ExitStack() as stack:
        try:
            source = choose_input(path, programme, window)
            if isinstance(source, Feed):
                stack.callback(source.release)
            name = "mjpeg" if is_raw_mjpeg(path) else None
            container = av.open(source, "r", name, options=options, container_options=LOCAL, timeout=IO_TIMEOUT_S)
        except (av.FFmpegError, ValueError, OSError) as error:
            raise MediaError(
                f"{path}: not a video that FFmpeg can read, or cut off before its index ({reason(error)})"
                + pipe_advice(path)
            ) from error
        if isinstance(source, Feed):
            FEEDS[container] = source
            stack.callback(FEEDS.pop, container)
        with container:
            check_reads(container)
            yield container


def is_raw_mjpeg(path: Path) -> bool:
    """Return whether a file is a bare series of JPEGs, which FFmpeg may take for one image."""
    if path.suffix.lower() not in (".mjpeg", ".mjpg") or not path.is_file():
        return False
    with open_input(path) as file:
        return file.read(3) == b"\xff\xd8\xff"


def choose_input(path: Path, programme: Programme | None, window: range | None) -> Feed | Replay | str:
    if path == PIPE:
        return standard_input().rewind()
    if not path.is_file():
        return ffmpeg_name(path)
    return Feed(path, ffmpeg_name(path), programme or find_programme(path), window)


def get_programme(container: InputContainer) -> Programme | None:
    """Return what is known of the tables of a transport stream."""
    return FEEDS[container].programme if container in FEEDS else None


def find_leaders(container: InputContainer) -> dict[int, Stream]:
    """Return the first stream of each track that changes its codec, by the index of each of its streams."""
    programme = get_programme(container)
    if programme is None or not programme.needs_view:
        return {}
    by_pid = {stream.id: stream for stream in reversed(list(container.streams))}
    pairs = [(by_pid[pid], by_pid[first]) for pid, first in programme.leaders.items() if pid != first]
    return {stream.index: leader for successor, leader in pairs for stream in (successor, leader)}


def list_tracks(container: InputContainer) -> list[Stream]:
    """Return the streams of a container, without those that only continue another."""
    leaders = find_leaders(container)
    return [stream for stream in container.streams if leaders.get(stream.index, stream) is stream]


def find_start_byte(stream: Stream) -> int | None:
    """Return where a stream of a transport stream begins; None if it is empty, or that is not known."""
    assert isinstance(stream.container, InputContainer)
    programme = get_programme(stream.container)
    return programme.find_start(stream.id) if programme else None


def check_reads(container: InputContainer) -> None:
    """Raise ReadError if the file has failed, so that what the demuxer gives is incomplete."""
    if feed := FEEDS.get(container):
        feed.check()


def hides_streams(container: InputContainer) -> bool:
    """Return whether more must be read to know all streams: sound may begin at any time.

    A VOB has no list of them, and that of a transport stream does not say what a decoder has to know.
    """
    if container.format.name != "mpegts":
        return container.format.name == "mpeg"
    audio = (stream for stream in list_tracks(container) if isinstance(stream, AudioStream) and stream.codec_context)
    unknown = (stream for stream in audio if not stream.codec_context.channels)
    return any((find_start_byte(stream) or 0) < int(FAR_AHEAD["probesize"]) for stream in unknown)


def pipe_advice(path: Path) -> str:
    return "; MP4 and MOV cannot be read from a pipe, send matroska, nut or y4m" if path == PIPE else ""


def video_stream(container: InputContainer, path: Path) -> VideoStream:
    """Return the video that players show: the default one that moves. Raises MediaError when there is none.

    A cover image is none, and a still image only where there is nothing else.
    """
    candidates = [
        s for s in container.streams.video if not s.disposition & Disposition.attached_pic and s.codec_context
    ]
    ranked = sorted(candidates, key=lambda s: (s.frames == 1, not s.disposition & Disposition.default, s.index))
    for stream in ranked[:1]:
        if stream.codec_context is not None:
            # not by frames: those threads report damage packets late and lose good frames at the end; one thread
            # decodes many times faster than any model works
            stream.codec_context.thread_type = "SLICE"
            stream.codec_context.thread_count = DECODER_THREADS
            hide_unreadable_layers(stream)
            return stream
    kinds = ", ".join(stream.type for stream in container.streams) or "nothing"
    raise MediaError(f"{path}: holds no video stream that can be decoded (found: {kinds})")


class UnreadableError(MediaError):
    """Report that too much of a file is unreadable for reading on."""


Reader = Callable[[InputContainer, Sequence[Stream]], Iterator[Packet]]
"""Gives the packets of some streams: `readable_packets`, or a sample of them."""


def readable_packets(container: InputContainer, streams: Sequence[Stream]) -> Iterator[Packet]:
    """Yield packets of `streams` in file order, then the flushing ones; unreadable data is skipped.

    Decode them with `get_decoder`. Raises UnreadableError after many failures, ReadError when the disk fails.
    """
    if container.format.name == "gif":
        return with_browser_delays(demux_over_damage(container, streams))
    view = FEEDS[container].view if container in FEEDS else None
    if view is None:
        return without_fragments(demux_over_damage(container, streams))

    def read_window(pid: int, window: range) -> list[Packet]:
        with open_demuxer(view.path, {}, view.programme, window) as part:
            own = [stream for stream in part.streams if stream.id == pid][:1]
            return [packet for packet in demux_over_damage(part, own) if packet.size]

    leaders = {index: leader for index, leader in find_leaders(container).items() if leader in streams}
    successors = [container.streams[index] for index in leaders if container.streams[index] not in streams]
    packets = excuse_switches(demux_over_damage(container, [*streams, *successors]), view)
    return without_fragments(join_successors(packets, leaders, view, read_window))


def demux_over_damage(container: InputContainer, streams: Sequence[Stream]) -> Iterator[Packet]:
    packets, failures, name = container.demux(*streams), 0, container.name.removeprefix(FILE)
    while True:
        try:
            packet = next(packets, None)
        except (av.FFmpegError, IndexError) as error:
            if not is_damage(error, container):
                raise MediaError(f"{name}: reading failed ({reason(error)}); is the file still there?") from error
            failures += 1
            if failures > MOST_UNREADABLE:
                check_reads(container)
                yield from map(build_flushing_packet, streams)
                raise UnreadableError(f"{name}: unreadable data ({reason(error)})" + pipe_advice(Path(name))) from error
            packets = container.demux(*streams)
            continue
        except OSError as error:
            raise describe_failure(Path(name), error) from error
        finally:
            check_reads(container)
        if packet is None:
            return
        yield with_true_stamps(packet, container.format.name) if get_stream(packet).type == "video" else packet


def is_damage(error: Exception, container: InputContainer) -> bool:
    """Return whether an error of the demuxer lies in the data. Where a `Feed` sees every read, all do but a timeout."""
    # an IndexError is PyAV's when a damaged file seems to begin a new stream; MPEG-TS asks to try again after zeros
    if isinstance(error, av.InvalidDataError | av.EOFError | av.error.BlockingIOError | IndexError):
        return True
    return container in FEEDS and container.format.name not in PLAYLISTS and not isinstance(error, av.error.ExitError)


def build_flushing_packet(stream: Stream) -> Packet:
    """Return the empty packet at which a decoder gives up its delayed frames."""
    packet = Packet()
    packet.stream = stream
    if stream.time_base:
        packet.time_base = stream.time_base
    return packet


def refine(packet: Packet, finer: int) -> None:
    """Count the times of a packet in units that are so many times finer."""
    if finer > 1:
        packet.pts = None if packet.pts is None else packet.pts * finer
        packet.dts = None if packet.dts is None else packet.dts * finer
        packet.duration = (packet.duration or 0) * finer
        packet.time_base = packet.time_base / finer


def ticks(stream: VideoStream) -> Fraction:
    """Return the seconds per unit of the stream's timestamps."""
    assert stream.time_base, "every demuxed stream has a time base"
    return read_rational(stream.time_base)
