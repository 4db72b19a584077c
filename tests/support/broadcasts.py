"""Transport streams whose streams change, and what is seen and heard in a result."""

import io
from collections import Counter
from dataclasses import dataclass
from fractions import Fraction
from functools import cache

import av
import numpy as np

RATE = 25


@dataclass(frozen=True)
class Tone:
    hertz: int = 880
    codec: str = "mp2"
    rate: int = 48000
    layout: str = "stereo"
    language: str = ""


@dataclass(frozen=True)
class Part:
    """A stretch of a broadcast. grey: of its frames."""

    seconds: float = 1
    tones: tuple = (Tone(),)
    codec: str = "mpeg2video"
    pid: int = 0x100
    size: tuple = (48, 64)
    grey: int = 100
    programme: int = 1


@cache
def encode_part(part, start_s):
    written = io.BytesIO()
    options = {
        "start_pid": part.pid,
        "pmt_start_pid": 0x1000 + part.programme,
        "service_id": part.programme,
        "copyts": 1,
    }
    options = {f"mpegts_{name}": str(value) for name, value in options.items()}
    with av.open(written, "w", format="mpegts", container_options=options) as output:
        video = output.add_stream(part.codec, rate=RATE)
        video.codec_context.height, video.codec_context.width = part.size
        video.codec_context.gop_size = 10
        audios = [output.add_stream(tone.codec, rate=tone.rate, layout=tone.layout) for tone in part.tones]
        for stream, tone in zip(audios, part.tones, strict=True):
            stream.metadata.update({"language": tone.language} if tone.language else {})
        first = round(start_s * RATE)
        for number in range(first, first + round(part.seconds * RATE)):
            frame = av.VideoFrame.from_ndarray(np.full((*part.size, 3), part.grey, np.uint8), "rgb24")
            frame.pts, frame.time_base = number, Fraction(1, RATE)
            output.mux(video.encode(frame))
            for stream, tone in zip(audios, part.tones, strict=True):
                output.mux(stream.encode(make_samples(tone, number)))
        for stream in (video, *audios):
            output.mux(stream.encode(None))
    return written.getvalue()


def make_samples(tone, number):
    count = tone.rate // RATE
    wave = 0.3 * np.sin(2 * np.pi * tone.hertz * (number * count + np.arange(count)) / tone.rate)
    channels = av.AudioLayout(tone.layout).nb_channels
    frame = av.AudioFrame.from_ndarray(np.tile(wave.astype(np.float32), (channels, 1)), "fltp", tone.layout)
    frame.rate, frame.pts, frame.time_base = tone.rate, number * count, Fraction(1, tone.rate)
    return frame


def write_broadcast(path, *parts, restarts=False):
    """Write parts one after another. restarts: each has its own clock, as in joined recordings."""
    start_s = 10
    data = bytearray()
    for part in parts:
        data += encode_part(part, start_s)
        start_s += 0 if restarts else part.seconds
    counters = Counter()
    for at in range(0, len(data), 188):  # as one multiplexer counts its packets
        pid = int.from_bytes(data[at + 1 : at + 3]) & 0x1FFF
        counters[pid] += data[at + 3] >> 4 & 1
        data[at + 3] = data[at + 3] & 0xF0 | counters[pid] % 16
    path.write_bytes(data)
    return path


def read_greys(path):
    """Return the grey at the centre of each frame."""
    with av.open(str(path)) as container:
        images = (frame.to_ndarray(format="rgb24") for frame in container.decode(video=0))
        return [int(image[len(image) // 2, image.shape[1] // 2, 1]) for image in images]


def hear(path, *times_s, track=0):
    """Return the pitch at some seconds after the first frame, to 20 Hz; 0 where it is silent."""
    with av.open(str(path)) as container:
        video = container.streams.video
        zero_s = float(video[0].start_time * video[0].time_base) if video else 0
        stream = container.streams.audio[track]
        rate = stream.codec_context.sample_rate
        samples = np.zeros(round((max(times_s) + 2) * rate), np.float32)
        for frame in container.decode(stream):
            mono = av.AudioResampler("flt", "mono", frame.sample_rate).resample(frame)[0].to_ndarray()[0]
            at = max(0, round((frame.time - zero_s) * rate))
            samples[at : at + len(mono)] = mono[: len(samples[at:])]
    excerpts = (samples[round(time_s * rate) :][: rate // 10] for time_s in times_s)
    return [20 * round(int(np.abs(np.fft.rfft(one)).argmax()) / 2) if one.std() > 0.02 else 0 for one in excerpts]
