"""Carry over everything of a video besides its images: packets as they are, or converted where they must be."""

import math
import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
from av.audio.stream import AudioStream
from av.container import OutputContainer
from av.packet import Packet
from av.stream import Stream
from av.subtitles.stream import SubtitleStream
from av.video.stream import VideoStream

from osediff_video.media.accessors import get_context, get_stream, read_rational
from osediff_video.media.audio import AudioTranscoder
from osediff_video.media.audio_changes import Excerpt, ParameterWatch
from osediff_video.media.chapters import carried_chapters
from osediff_video.media.container import Reader, UnreadableError, open_container, readable_packets, video_stream
from osediff_video.media.cut import Cut
from osediff_video.media.demuxing.timeline import Timeline, frame_rate
from osediff_video.media.file_tags import carried_tags, timecode_at
from osediff_video.media.long_packets import CutWatch
from osediff_video.media.payload import PayloadDigest, Payloads, is_content, numbered
from osediff_video.media.reading.edits import Edits, measure_skipped_start
from osediff_video.media.remux import StreamCopy, SubtitleConverter, SubtitleMerger, SubtitleMover, SubtitleUnpacker
from osediff_video.media.slow_motion import AudioStretcher, slow_packet
from osediff_video.media.stream_plan import StreamPlan, add_attachment, add_copy, plan_conversion
from osediff_video.types import Jump, number_of

ONE_AT_A_TIME = ("mov_text",)
"""Text formats of tracks that cannot hold lines which overlap."""

REFUSALS = av.ArgumentError, av.InvalidDataError, av.error.PatchWelcomeError
"""How a muxer refuses a packet."""

NO_UTF8 = "choose its encoding in the player"


class OtherStreams:
    """Write all planned streams of one video to an output, with its tags and chapters. Use as a context.

    jumps: where the times of the source start again; the streams are continued as the video is. read: gives the
    packets of some streams. filled: indices of the output's streams that have content. refused: indices of the
    source's audio of which the muxer does not take every packet, once there was a reason to look.
    """

    def __init__(
        self,
        source: Path,
        plans: list[StreamPlan],
        output: OutputContainer,
        cut: Cut,
        jumps: Sequence[Jump] = (),
        read: Reader = readable_packets,
    ) -> None:
        self.output, self.cut, self.read, self.files = output, cut, read, ExitStack()
        self.source, self.plans, self.jumps = source, plans, jumps
        self.target = output.format.name
        self.refused: set[int] | None = None
        self.remuxers: dict[int, StreamCopy] = {}
        self.last_dts: dict[int, int] = {}
        self.filled: set[int] = set()
        self.digests: dict[int, PayloadDigest] = {}
        self.watches: dict[int, ParameterWatch] = {}
        self.cut_watches: dict[int, CutWatch] = {}
        self.moved = self.lost = 0
        self.waiting: Packet | None = None
        self.container = self.files.enter_context(open_container(source))
        name = self.container.format.name
        self.timelines = {s.index: Timeline(name, list(jumps)) for s in self.container.streams} if jumps else {}
        for plan in plans:
            if plan.index >= 0:
                self.add(plan, self.container.streams[plan.index])
        packets = self.demux([self.container.streams[index] for index in self.remuxers])
        self.packets = (slow_packet(packet, cut.slowdown) for packet in packets)
        output.metadata.update(carried_tags(self.container.metadata, self.target))
        output.set_chapters(carried_chapters(self.container, cut, self.target))

    def add(self, plan: StreamPlan, stream: Stream) -> None:
        if plan.action == "copy" and stream.type == "attachment":
            added = add_copy(self.output, stream)
        elif plan.action == "copy":
            self.remuxers[plan.index] = StreamCopy(stream, self.output, self.cut)
            added = self.remuxers[plan.index].stream
            self.digests[added.index] = PayloadDigest(stream)
            if isinstance(stream, AudioStream) and stream.codec_context:
                self.shorten_priming(stream, added)
                self.watches[plan.index] = ParameterWatch(stream, keeps_headers=self.target == "mpegts")
                self.cut_watches[plan.index] = CutWatch(plan.codec, self.cut)
        elif plan.action == "rewrite" and plan.window is not None:
            self.remuxers[plan.index] = SubtitleMover(stream, self.output, self.cut, plan.window)
            added = self.remuxers[plan.index].stream
        elif plan.action == "convert":
            if isinstance(stream, SubtitleStream):
                kind = SubtitleMerger if plan.to in ONE_AT_A_TIME else SubtitleConverter
                self.remuxers[plan.index] = kind(stream, self.output, self.cut, plan.to)
            else:
                assert isinstance(stream, AudioStream)
                transcoder = AudioStretcher if self.cut.slowdown > 1 else AudioTranscoder
                self.remuxers[plan.index] = transcoder(stream, self.output, self.cut, plan)
            added = self.remuxers[plan.index].stream
        elif plan.action == "unpack":
            assert isinstance(stream, SubtitleStream)
            self.remuxers[plan.index] = SubtitleUnpacker(stream, self.output, self.cut, plan.to)
            added = self.remuxers[plan.index].stream
        elif plan.action == "attach":
            with open_container(self.source) as other:  # a seek back to the start would skip early audio
                image = next((bytes(packet) for packet in other.demux(other.streams[plan.index]) if packet.size), None)
            if image is None:
                return
            name = stream.metadata.get("filename") or f"cover.{plan.to.split('/')[1].replace('jpeg', 'jpg')}"
            added = add_attachment(self.output, name, plan.to, image)
        else:
            return
        tags = carried_tags(stream.metadata, self.target)
        if stream.type == "attachment" or plan.action == "attach":
            tags = {k: v for k, v in tags.items() if k.lower() not in ("filename", "mimetype")}
        added.metadata.update(tags)
        if plan.action != "attach":
            added.disposition = stream.disposition

    def shorten_priming(self, stream: AudioStream, added: Stream) -> None:
        """Take the packets that an edit list hides from the samples that players skip, since those are not copied."""
        context = get_context(added)
        if context.initial_padding and "mov" in self.container.format.name and self.source.is_file():
            with open_container(self.source, packets_only=True) as other:
                skipped_s = measure_skipped_start(other.demux(other.streams[stream.index]))
            skipped = round(skipped_s * stream.codec_context.sample_rate)
            context.initial_padding = max(0, context.initial_padding - skipped)

    def tag_video(self, stream: VideoStream) -> None:
        """Give the upscaled stream the tags of the source's stream."""
        original = video_stream(self.container, Path())
        tags = carried_tags(original.metadata, self.target)
        for held in (tags, self.output.metadata):  # MXF and DV state it for the file; Matroska in capitals
            for key in [key for key in held if key.lower() == "timecode"]:
                timecode = held.pop(key)
                if self.cut.start_s is None:  # else it is of another first frame
                    new_rate = read_rational(stream.codec_context.framerate)
                    held["timecode"] = timecode_at(timecode, frame_rate(original), new_rate)
        stream.metadata.update(tags)
        stream.disposition = original.disposition
        self.filled.add(stream.index)

    def demux(self, streams: list[Stream]) -> Iterator[Packet]:
        """Yield packets to write, in the order of the source; damage between them is skipped."""
        edits = {stream.index: Edits() for stream in streams}
        with suppress(UnreadableError):  # the reader of the video tells of it
            for packet in self.read(self.container, streams) if streams else ():
                if packet.size:  # the demuxer ends with an empty packet for each stream: a signal to decoders
                    stream = get_stream(packet)
                    if stream.index in self.timelines:
                        self.timelines[stream.index].adjust(packet)
                    time_s = None if packet.dts is None else packet.dts * packet.time_base
                    is_after_cut = time_s is not None and time_s >= (self.cut.end_s or math.inf)
                    if stream.index in self.watches and not is_after_cut:
                        self.watches[stream.index].see(packet)
                    if stream.index in self.cut_watches:
                        self.cut_watches[stream.index].see(packet)
                    remuxer = self.remuxers[stream.index]
                    # images are predicted from others, which must stay
                    shown = [packet] if stream.type == "video" else edits[stream.index].kept(packet)
                    for one in shown:
                        yield from remuxer.convert(one)
                    if time_s is not None:
                        for remuxer in self.remuxers.values():
                            yield from remuxer.advance(time_s)
        for remuxer in self.remuxers.values():
            yield from remuxer.flush()

    def mux_until(self, time: Fraction | None) -> None:
        """Write every packet whose decoding time is at most `time` seconds; None writes all that is left."""
        while True:
            packet = self.waiting or next(self.packets, None)
            self.waiting = None
            if packet is None:
                return
            if time is not None and packet.dts is not None and packet.dts * packet.time_base > time:
                self.waiting = packet
                return
            self.put_in_order(packet)
            try:
                self.output.mux_one(packet)
            except REFUSALS:
                if self.convert_refused():
                    raise
                self.lost += 1
            else:
                if is_content(packet):
                    self.filled.add(get_stream(packet).index)
                if digest := self.digests.get(get_stream(packet).index):
                    digest.update(packet)

    def convert_refused(self) -> list[StreamPlan] | None:
        """Return the plans with the audio converted of which the muxer refuses a packet; None if there is none.

        Each track is written alone, since a muxer that interleaves reports an error some packets late.
        """
        if self.refused is None:
            copied = [plan for plan in self.plans if (plan.kind, plan.action) == ("audio", "copy")]
            self.refused = {plan.index for plan in copied if not self.is_taken(plan)}
        if not self.refused:
            return None
        reason = f"{self.target} does not take all its packets"
        return [plan_conversion(one, self.target, reason) if one.index in self.refused else one for one in self.plans]

    def is_taken(self, plan: StreamPlan) -> bool:
        try:
            with (
                av.open(os.devnull, "w", format=self.target) as output,
                OtherStreams(self.source, [plan], output, self.cut, self.jumps) as alone,
            ):
                alone.refused = {plan.index}  # so that a refusal is raised
                output.start_encoding()
                alone.mux_until(None)
        except REFUSALS:
            return False
        return True

    def put_in_order(self, packet: Packet) -> None:
        """Move a packet forward where the source's times go back, or stand still and the muxer would refuse that."""
        stream = get_stream(packet)
        if packet.dts is None:
            return
        must_grow = stream.type in ("audio", "video") and self.target not in ("matroska", "webm")
        if must_grow and stream.time_base:
            packet.rescale_ts(stream.time_base)
        last = self.last_dts.get(stream.index)
        if last is not None and packet.dts < last + must_grow:
            self.moved += packet.dts < last
            # by half a packet, the source's times catch up; by less, an edit list can hide the first one
            packet.dts = last + max(1, (packet.duration or 0) // 2) if must_grow else last
            packet.pts = None if packet.pts is None else max(packet.pts, packet.dts)
        self.last_dts[stream.index] = packet.dts

    @property
    def payloads(self) -> Payloads:
        """Return the digest of each copied stream; of none where packets failed, as the muxer may mean earlier ones."""
        if self.lost:
            return {}
        names = numbered(self.output.streams, self.filled)
        return {names[index]: digest.hexdigest() for index, digest in self.digests.items() if index in names}

    def revise(self, plan: StreamPlan) -> StreamPlan:
        """Return a stream's plan as it should have been, which is known at the end."""
        remuxer = self.remuxers.get(plan.index)
        if isinstance(remuxer, AudioTranscoder):
            return remuxer.complete_plan(plan)
        if plan.index in self.watches and self.watches[plan.index].has_changed:
            return plan_conversion(plan, self.target, "its sample rate or its channels change")
        if plan.index in self.cut_watches and self.cut_watches[plan.index].misses_cut:
            converted = plan_conversion(plan, self.target, "its packets are too long to be cut in place")
            is_lossless_in_mp4 = self.target == "mp4" and plan.codec in ("alac", "flac")
            return replace(converted, to="flac") if is_lossless_in_mp4 else converted
        if remuxer and not remuxer.is_utf8:
            return replace(
                plan, action="extract", reason=f"it is not UTF-8, so it cannot become {plan.to}", remedy=NO_UTF8
            )
        return plan

    @property
    def excerpts(self) -> dict[int, list[Excerpt]]:
        """Return what converted audio should decode to where it changes, by its number among the audio tracks."""
        names = numbered(self.output.streams, self.filled)
        converted = (one for one in self.remuxers.values() if isinstance(one, AudioTranscoder))
        return {names[one.stream.index][1]: one.recorder.excerpts for one in converted if one.stream.index in names}

    @property
    def notes(self) -> list[str]:
        """Return what could not be carried over as it was, known at the end."""
        losses = []
        if self.moved:
            losses.append(f"{self.moved} packets of other streams had times out of order and were moved")
        if self.lost:
            losses.append(f"{self.lost} damaged packets of other streams could not be written")
        if unreadable := sum(remuxer.unreadable for remuxer in self.remuxers.values()):
            losses.append(f"{number_of('line', unreadable)} of subtitles could not be read: left out")
        return losses

    def __enter__(self) -> OtherStreams:
        return self

    def __exit__(self, *error: object) -> None:
        self.files.close()
