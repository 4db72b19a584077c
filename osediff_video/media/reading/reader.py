"""Read all frames of a video, upright, each with its exact time; damage is skipped and reported."""

import itertools
import math
import time
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from fractions import Fraction

import av
from av.codec.context import CodecContext
from av.container import InputContainer
from av.packet import Packet
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame
from av.video.stream import VideoStream

from image_core.errors import MediaError
from image_core.storage.reading import suppress_damage
from osediff_video.media.accessors import get_stream, read_rational
from osediff_video.media.container import (
    UnreadableError,
    list_tracks,
    open_container,
    readable_packets,
    reason,
    refine,
    ticks,
    video_stream,
)
from osediff_video.media.cut import measure_rounding
from osediff_video.media.deinterlace import CONTEXT_FRAMES, Deinterlacer, without_combs
from osediff_video.media.demuxing.holes import Holes
from osediff_video.media.demuxing.programme import find_programme
from osediff_video.media.demuxing.restarts import has_restarts
from osediff_video.media.demuxing.successors import get_decoder
from osediff_video.media.demuxing.timeline import Presentation, Shown, Timeline
from osediff_video.media.file_end import FileEnd, Shortfall
from osediff_video.media.interlace.field_pictures import weave_pictures
from osediff_video.media.interlace.refinement import Progressive
from osediff_video.media.interlace.stretch import Timed, TimedProgressive
from osediff_video.media.probe import ALPHA_DECODER
from osediff_video.media.reading.aspects import Aspects
from osediff_video.media.reading.frame_converter import FrameConverter
from osediff_video.media.reading.hidden_frames import is_shown, is_skipped_frame
from osediff_video.types import Bookmark, Faults, Frame, Jump, VideoInfo, checksum_of

DAMAGE_ERRORS = av.InvalidDataError, av.error.UndefinedError, av.error.PatchWelcomeError, av.error.ExternalError
MOST_DAMAGED_IN_A_ROW = 100
SEEK_MARGIN_S = 5


class VideoSource:
    """Read the frames of a video from `start_s` (included) to `end_s` (excluded), in seconds of its own clock.

    info: its unit of time is the file's or a part of it. deinterlace: how to make images of fields; None leaves frames
    as they are. strict: what changes in mid-video is an error.
    follows_combs: without `deinterlace`, sections that are interlaced all the same are deinterlaced at single rate.
    starts_on_screen: a frame that began before `start_s` and is still shown comes first, with its own time.
    """

    def __init__(
        self,
        info: VideoInfo,
        *,
        start_s: Fraction | None = None,
        end_s: Fraction | None = None,
        deinterlace: Deinterlacer | None = None,
        strict: bool = False,
        follows_combs: bool = False,
        starts_on_screen: bool = False,
    ) -> None:
        self.info, self.faults = info, Faults()
        self.start_s, self.end_s, self.deinterlace, self.strict = start_s, end_s, deinterlace, strict
        self.follows_combs = follows_combs
        self.starts_on_screen = starts_on_screen
        self.programme = find_programme(info.path)  # for other processes, which have not read all of the file
        self.combed: tuple[int, int] | None = None
        self.jumps: list[Jump] = []
        self.aspects = Aspects()
        self.last_sign = math.inf
        self.stays_until: int | None = None

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:
        """Decode from start to end, the decoder's delayed frames included; the first `skip` are not converted.

        bookmark: of the frame number `skip`; it is looked for near its time, and from the start where that fails.
        Frames are uint8 for sources of 8 bit, uint16 for deeper ones, of the size in `info`. Raises MediaError when
        the video cannot be opened or no frame comes out at all; `faults` tells what else went wrong.
        """
        if bookmark is None:
            yield from self.decoded(self.start_s, skip)
            return
        frames = self.decoded(bookmark.pts * self.info.time_base, 0)
        first = None
        with suppress_damage(MediaError):
            first = next(frames, None)
        if first is not None and is_marked(first, bookmark) and not self.faults:
            yield first
            yield from frames
            return
        frames.close()
        yield from self.decoded(self.start_s, skip)

    def decoded(self, start_s: Fraction | None, skip: int) -> Generator[Frame]:
        """Yield the frames at and after `start_s` but for the first `skip`."""
        self.faults, self.jumps, self.aspects, self.stays_until = Faults(), [], Aspects(), None
        info, count, usual = self.info, 0, self.usual_ticks
        convert = FrameConverter(info, self.faults, self.strict, self.aspects)
        held: tuple[Progressive, int] | None = None  # until its successor's time says how long it lasts
        try:
            self.last_sign = time.monotonic()
            for image, pts in self.timed_frames(start_s):
                if held is not None:
                    if pts is None:
                        pts = held[1] + (held[0].frame.duration or usual)
                    elif pts <= held[1]:  # no encoder takes a time that is not after its predecessor's
                        self.faults.moved += 1
                        pts = held[1] + 1
                    count += 1
                    if count > skip:
                        result = convert(held[0], held[1], pts - held[1])
                        self.last_sign = math.inf  # from here on others work
                        yield result
                        self.last_sign = time.monotonic()
                held = (image, pts or 0)
            if held is None:
                raise MediaError(f"{info.path}: holds no frame that can be decoded{self.in_range()}")
            if count >= skip:
                result = convert(*held, self.measure_last(*held))
                self.last_sign = math.inf
                yield result
        finally:
            self.last_sign = math.inf

    def measure_last(self, image: Progressive, pts: int) -> int:
        """Return how long the last frame that is read lasts."""
        return max(image.frame.duration or self.usual_ticks, (self.stays_until or 0) - pts)

    def in_range(self) -> str:
        if self.start_s is None and self.end_s is None:
            return ""
        end = "its end" if self.end_s is None else f"{float(self.end_s):g} s"
        return f" from {float(self.start_s or 0):g} s to {end}"

    @property
    def usual_ticks(self) -> int:
        """Return how long a frame lasts that does not say it."""
        return max(1, round(1 / (self.info.frame_rate * self.info.time_base)))

    @property
    def frame_s(self) -> float:
        """Return the usual duration of a frame in the file, before deinterlacing."""
        frame_s = float((self.deinterlace.rate if self.deinterlace else 1) / self.info.frame_rate)
        return frame_s / 2 if self.info.first_field else frame_s

    def timed_frames(self, start_s: Fraction | None) -> Iterator[TimedProgressive]:
        """Yield decoded frames from `start_s` to the selected end."""
        on_screen = self.starts_on_screen and start_s == self.start_s
        base = self.info.time_base
        rounding_s = measure_rounding(self.info.frame_rate)
        time_s: Fraction | None = None
        counted: int | None = 0  # until a frame has a time, which those of raw streams never have
        shown: tuple[Progressive, int] | None = None  # the latest before the start
        for image, pts in self.from_start(start_s, seek=True):
            if pts is not None:
                counted = None
            elif counted is not None:
                pts, counted = counted, counted + (image.frame.duration or self.usual_ticks)
            time_s = time_s if pts is None else pts * base  # a frame without a time follows the one before
            is_late = self.end_s is not None and time_s is not None and time_s >= self.end_s
            if start_s is not None and time_s is not None:
                if time_s < start_s:
                    shown = (image, round(time_s / base)) if on_screen else None
                    continue
                if shown and (is_late or time_s > start_s + rounding_s):
                    yield shown
            start_s = shown = None
            if is_late:
                self.stays_until = math.ceil((self.end_s or 0) / base)
                return
            yield image, pts
        if shown and start_s is not None and (shown[1] + self.measure_last(*shown)) * base > start_s + rounding_s:
            yield shown

    def from_start(self, start_s: Fraction | None, seek: bool) -> Iterator[TimedProgressive]:
        """Yield all frames, or with `seek` at least those from `start_s` on."""
        # what becomes of a frame depends on those before it, at any rate that fields come in
        context_s = Fraction(CONTEXT_FRAMES, 20) if self.deinterlace or self.follows_combs else 0
        jump = seek and start_s is not None and start_s > 2 * SEEK_MARGIN_S + context_s
        with open_container(self.info.path, programme=self.programme) as container:
            stream = video_stream(container, self.info.path)
            if jump and start_s is not None:
                first = None
                seek_s = start_s - context_s - SEEK_MARGIN_S
                can_seek = not has_restarts(self.info)  # else a seek may hit any part
                frames = self.decode(container, stream, start_s, can_seek, None if can_seek else seek_s)
                with suppress(av.FFmpegError):  # a raw stream has no times to look for
                    if can_seek:
                        container.seek(int(seek_s * 1_000_000))
                    first = next(frames, None)
                if first is None or first[1] is None or first[1] * self.info.time_base > start_s - context_s:
                    # no index, or one that lies: read from the beginning instead
                    frames.close()
                    yield from self.from_start(start_s, seek=False)
                    return
                yield from self.progressive(itertools.chain([first], frames))
            else:
                yield from self.progressive(self.decode(container, stream, start_s))

    def progressive(self, frames: Iterator[Timed]) -> Iterator[TimedProgressive]:
        def found(pts: int | None) -> None:
            times = (*(self.combed or ()), pts or 0)
            self.combed = min(times), max(times)

        if self.info.first_field:
            frames = weave_pictures(frames, self.info.first_field)
        if self.deinterlace:
            return self.deinterlace(frames, self.info)
        return without_combs(frames, found) if self.follows_combs else ((Progressive(one), pts) for one, pts in frames)

    def decode(
        self,
        container: InputContainer,
        stream: VideoStream,
        start_s: Fraction | None = None,
        sought: bool = False,
        skipped_s: Fraction | None = None,
    ) -> Generator[Timed]:
        """Yield frames in order of presentation, and for a packet that gives none the last good frame at its time.

        sought: reading does not begin at the start of the file, so that less than all of it can be expected.
        skipped_s: decoding begins at the first keyframe after this time.
        """
        decoder, codec = self.decoder(stream), stream.codec_context.name
        order = Presentation(codec, container.format.name)
        holes = Holes(self.info.path, stream, self.frame_s, self.note_hole)
        in_a_row = 0
        has_lost_key = False
        in_use: CodecContext = stream.codec_context
        packets = self.packets(container, stream, sought, holes)
        for packet in packets if skipped_s is None else skip_to_keyframe(packets, skipped_s):
            frames = []
            if (following := get_decoder(packet)) is not in_use:  # the codec changes
                assert isinstance(following, VideoCodecContext)
                frames = drain(decoder)
                decoder = in_use = following
            if not packet.is_discard and is_shown(codec, packet):
                order.send(packet, is_skipped_frame(codec, packet))
            if not packet.size and packet.pts is not None:
                continue  # decoders would take it for the end
            try:
                frames += decoder.decode(packet)
                in_a_row = 0 if frames else in_a_row
            except DAMAGE_ERRORS:
                in_a_row += 1
                has_lost_key = has_lost_key or packet.is_keyframe
            except av.EOFError:  # flushed before: a damaged file ended more than once
                break
            except av.FFmpegError as error:
                raise MediaError(f"{self.info.path}: decoding failed ({reason(error)})") from error
            self.aspects.see(packet, read_rational(decoder.sample_aspect_ratio))
            for frame in frames:
                if frame.is_corrupt:
                    self.faults.concealed += 1
                    self.note_corrupt(frame.pts)
                    holes.see_damage(holes.latest_s if frame.time is None else frame.time)
                yield from self.counted(order.receive(frame), holes, start_s, has_lost_key)
        if in_a_row <= MOST_DAMAGED_IN_A_ROW:
            yield from self.counted(order.end(), holes, start_s, has_lost_key)
            return
        yield from self.counted(order.settle(), holes, start_s, has_lost_key)
        for pts in order.coming:  # the last good frame does not stand in for all the rest of a file
            self.note_lost_frame(pts)
        if not self.faults.cut_short and (self.faults.lost_s or not order.coming):
            self.faults.cut_short = f"{in_a_row} damaged packets in a row"
            self.faults.unread_s = 0.0 if order.coming else None

    def counted(
        self, shown: Iterable[Shown], holes: Holes, start_s: Fraction | None, has_lost_key: bool
    ) -> Iterator[Timed]:
        """Yield what is shown and when; note the frames in the selected range that were lost.

        has_lost_key: a key frame did not decode. Otherwise frames before the first good one only lack their key frame.
        """
        for frame, pts, lost in shown:
            if pts is not None:
                time_s = pts * self.info.time_base
                is_damaged = lost and (frame is not None or has_lost_key)
                if lost and self.is_selected(time_s) and (start_s is None or time_s >= start_s):
                    (self.faults.lost if frame is None else self.faults.repeated).append(pts)
                    if is_damaged:
                        self.note_lost_frame(pts)
                if is_damaged:
                    holes.see_damage(float(time_s))
                holes.see_frame(float(time_s), is_key=frame is not None and frame.key_frame)
            if frame is not None:
                yield frame, pts

    def decoder(self, stream: VideoStream) -> VideoCodecContext:
        """Return the stream's own decoder, or one that also decodes a hidden alpha plane."""
        name = stream.codec_context.name
        if not self.info.alpha or name not in ALPHA_DECODER:
            return stream.codec_context
        decoder = VideoCodecContext.create(ALPHA_DECODER[name], "r")
        assert isinstance(decoder, VideoCodecContext)
        decoder.extradata = stream.codec_context.extradata
        return decoder

    def packets(self, container: InputContainer, stream: VideoStream, sought: bool, holes: Holes) -> Iterator[Packet]:
        """Yield the video's packets, on one clock, and the flushing one.

        All streams are read, to see whether the file ends where it promises.
        """
        timeline = Timeline(container.format.name)
        end = FileEnd(holes, sought)
        faults = self.faults  # a later reading has its own by the time that this one is closed
        finer = max(1, round(ticks(stream) / self.info.time_base))
        try:
            for packet in readable_packets(container, list_tracks(container)):
                self.last_sign = time.monotonic()
                holes.see_packet(packet)
                if get_stream(packet).index == stream.index:  # a flushing packet has no stream_index of its own
                    refine(packet, finer)
                    before = len(timeline.jumps)
                    by_s = timeline.by_s
                    timeline.adjust(packet)
                    holes.see_video(packet, leap_s=float(by_s - timeline.by_s))
                    if len(timeline.jumps) > before:
                        self.jumps.append(timeline.jumps[-1])
                        self.faults.joined.append(round(timeline.jumps[-1].at_s / self.info.time_base))
                    if packet.is_corrupt:
                        self.note_corrupt(packet.dts if packet.pts is None else packet.pts)
                    end.see(packet, is_video=True)
                    yield packet
                else:
                    if get_stream(packet).type == "audio":
                        timeline.hear(packet)
                    end.see(packet, is_video=False)
            shortfall = end.shortfall(container.size, Fraction(container.duration or 0, av.time_base), bool(self.jumps))
        except UnreadableError as error:
            shortfall = None if end.is_only_trailer(container.size) else Shortfall(str(error))
        finally:  # where recordings were joined, the counters of a transport stream break too
            joins = [float(jump.at_s - self.info.begins_s) for jump in self.jumps]
            faults.corrupt_s = [at for at in faults.corrupt_s if all(abs(at - join) > 1 for join in joins)]
        if shortfall and (self.end_s is None or end.video_s < self.end_s):
            self.faults.cut_short = shortfall.reason
            if shortfall.promised_s is not None:
                self.faults.unread_s = self.measure_selected(float(end.video_s), float(shortfall.promised_s))
        elif end.stays_until_s:
            self.stays_until = round(min(end.stays_until_s, self.end_s or math.inf) / self.info.time_base)

    def is_selected(self, time_s: Fraction) -> bool:
        return (self.start_s or -math.inf) <= time_s < (self.end_s or math.inf)

    def measure_selected(self, begin_s: float, end_s: float) -> float:
        """Return how many seconds between two times lie in the selected range."""
        seconds = min(end_s, self.end_s or math.inf) - max(begin_s, self.start_s or -math.inf)
        return max(0.0, round(float(seconds), 6))

    def note_lost_frame(self, pts: int) -> None:
        time_s = float(pts * self.info.time_base)
        self.faults.lost_s = round(self.faults.lost_s + self.measure_selected(time_s, time_s + self.frame_s), 6)

    def note_hole(self, begin_s: float, end_s: float) -> None:
        if seconds := self.measure_selected(begin_s, end_s):
            self.faults.lost_s = round(self.faults.lost_s + seconds, 6)
            self.note_corrupt(round(begin_s / self.info.time_base))

    def note_corrupt(self, stamp: int | None) -> None:
        """Note when the demuxer or the decoder lacks data, as after lost packets of a broadcast; once a second."""
        if stamp is None or not self.is_selected(stamp * self.info.time_base):
            return
        at_s, known = float(self.info.since_start(stamp)), self.faults.corrupt_s
        if not known or at_s - known[-1] > 1:
            known.append(at_s)


def skip_to_keyframe(packets: Iterator[Packet], time_s: Fraction) -> Iterator[Packet]:
    def is_early(packet: Packet) -> bool:
        return not packet.is_keyframe or packet.pts is None or packet.pts * packet.time_base < time_s

    return itertools.dropwhile(is_early, packets)


def drain(decoder: VideoCodecContext) -> list[VideoFrame]:
    """Return the frames that a decoder still holds, and make it ready for others."""
    frames = []
    with suppress(av.FFmpegError):
        frames = decoder.decode(None)
    decoder.flush_buffers()
    return frames


def is_marked(frame: Frame, bookmark: Bookmark) -> bool:
    """Return whether a frame is the one that the bookmark describes."""
    return frame.pts == bookmark.pts and checksum_of(frame.image) == bookmark.checksum
