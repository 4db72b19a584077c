"""Outline the plan of a video without the trials and the field detection of `plan_video`, which take seconds.

The job makes the full plan when the video's turn comes.
"""

from osediff_video.disc import part_advice
from osediff_video.media.container import open_container
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.stream_plan import StreamPlan, codec_name, plan_stream
from osediff_video.media.writing.encoder_check import choose_encoder, try_encoder
from osediff_video.options import Order
from osediff_video.plan import VideoPlan, after_stages, plan_opened, video_size
from osediff_video.sources.animation import AnimationSource, is_animation
from osediff_video.types import VideoInfo


def outline_plan(info: VideoInfo, order: Order, notes: list[str]) -> VideoPlan:
    """Return the size, the encoder and the subtitles of an MP4. info: as read. Raises MediaError or OutputError."""
    if order.options.strict:  # only the trials tell whether the job will be refused
        source = AnimationSource(info.path) if is_animation(info.path) else VideoSource(info)
        plan_opened(source, order, room=False)
    output, height, width = after_stages(info, order, *video_size(info, order))
    encoder = choose_encoder(output, width, height, order.encoding, ".mp4", "mp4")
    if order.encoding.codec:  # the default is known to fit MP4
        try_encoder(encoder, "mp4", order.encoding)
    return VideoPlan(
        VideoSource(info),
        order.source,
        order.target,
        height,
        width,
        encoder,
        outline_streams(info),
        tuple(filter(None, [part_advice(order.source), *notes, *encoder.notes])),
        order.options,
        sources=(order.source,),
    )


def outline_streams(info: VideoInfo) -> tuple[StreamPlan, ...]:
    if is_animation(info.path):
        return ()
    with open_container(info.path) as container:
        audio = [StreamPlan(stream.index, "audio", codec_name(stream), "copy") for stream in container.streams.audio]
        return *audio, *(plan_stream(stream, "mp4", False) for stream in container.streams.subtitles)
