"""A crop keeps the named pixels; an automatic one removes bars and nothing of the picture; subtitles follow."""

import random
import struct
from contextlib import suppress
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

from image_core.errors import MediaError
from osediff_video import VideoOptions, output_name, probe, summarize, upscale_frames
from osediff_video.media.dvd_subtitles import encode
from osediff_video.media.image_subtitles import MOVERS, segments
from osediff_video.media.reading.bars import find_bars
from osediff_video.options.encoding import Encoding
from osediff_video.sources.open import open_source
from osediff_video.types import Crop, Orientation, Window
from tests.support.media_files import copy, packets, read, write_video
from tests.support.plain_resize import PlainResize
from tests.support.woven import HEIGHT, WIDTH, moments


def framed(image, top=0, bottom=0, left=0, right=0, level=0):
    result = np.full_like(image, level)
    inner = np.s_[top : HEIGHT - bottom, left : WIDTH - right]
    result[inner] = image[inner]
    return result


def write(path, images, **how):
    return write_video(path, [512 * n for n in range(len(images))], images=images, size=(HEIGHT, WIDTH), **how)


@pytest.mark.slow
@pytest.mark.integration
def test_the_named_part_is_kept_and_the_aspect_ratio_follows(tmp_path):
    source = write(tmp_path / "in.mkv", moments(3), aspect=Fraction(4, 3))
    result = copy(source, tmp_path / "out.mkv", Encoding("ffv1"), crop="60x40+10+22")
    assert result.verification.ok
    for whole, part in zip(read(source), read(result.target), strict=True):
        assert np.abs(whole.image[22:62, 10:70].astype(int) - part.image).max() <= 2
    plan = probe(source, video=VideoOptions(crop="60x40+10+22", size="180p"))
    assert (plan.width, plan.height, plan.encoder.sample_aspect_ratio) == (320, 160, 1)
    assert output_name(source, size="auto", crop="60x40+10+22") == "in_320x160.mkv"


@pytest.mark.parametrize("number", range(8))
def test_margins_are_those_of_the_upright_picture(number):
    turn, margins = Orientation(*(bool(number >> bit & 1) for bit in range(3))), Crop(1, 2, 3, 5)
    coded = np.arange(400).reshape(16, 25)
    assert np.array_equal(turn(margins.before(turn)(coded)), margins(turn(coded)))


@pytest.mark.integration
def test_image_sequences_and_frames_in_memory_are_cropped(tmp_path):
    images = [framed(image, 12, 12) for image in moments(3)]
    for number, image in enumerate(images):
        Image.fromarray(image).save(tmp_path / f"{number}.png")
    assert np.array_equal(next(open_source(tmp_path, VideoOptions(crop="auto"))[0].frames()).image, images[0][12:-12])
    made = upscale_frames(images, model=PlainResize(), scale=2, video=VideoOptions(crop="32x16+0+12"))
    assert [frame.shape for frame in made] == [(32, 64, 3)] * 3


def test_a_crop_outside_the_frame_is_refused(tmp_path):
    with pytest.raises(MediaError, match=r"crop 128x96\+0\+2 .* frame of 128x96"):
        probe(write(tmp_path / "in.mkv", moments(1)), video=VideoOptions(crop="128x96+0+2"))
    with pytest.raises(ValueError, match="or auto"):
        VideoOptions(crop="128:96:0:2")


def test_bars_of_a_compressed_video_are_suggested_and_removed(tmp_path):
    images = [framed(image, 14, 14, 6, 0) for image in moments(8)]
    source = write(tmp_path / "in.mkv", images, options={"crf": "26"})
    assert summarize(probe(source)).has_bars and not summarize(probe(write(tmp_path / "b.mkv", moments(2)))).has_bars
    plan = probe(source, video=VideoOptions(crop="auto"))
    assert "--crop 122x68+6+14" in plan.notes[0] and not plan.warnings and not summarize(plan).has_bars


def test_only_what_is_a_bar_throughout_is_removed():
    picture = moments(1)[0][..., 0]
    wide, title = framed(picture, 20, 20), framed(picture, 40, 40, 44, 44)
    night = (np.linspace(0, 60, HEIGHT)[:, None] * np.ones(WIDTH)).astype(np.uint8)
    noise = np.random.default_rng(0).integers(0, 8, picture.shape, np.uint8)
    assert find_bars([picture * 0, wide, title]) == Crop(0, 20, 0, 20)
    assert find_bars([np.maximum(framed(picture, 20, 20, level=9) - noise, 0) * (wide > 8) + noise]) == Crop(
        0, 20, 0, 20
    )
    assert find_bars([wide, framed(picture, 6, 6), wide]) == Crop(0, 6, 0, 6)
    for samples in ([picture * 0], [title], [night], [picture // 32], [wide, picture], [wide, picture * 0 + 6], []):
        assert find_bars(samples) == Crop()


@pytest.mark.slow
@pytest.mark.integration
def test_a_picture_between_the_samples_is_reported(tmp_path, monkeypatch):
    images = [framed(image, 20, 20) for image in moments(4)] + moments(1)
    source = write(tmp_path / "in.mkv", images)
    monkeypatch.setattr("osediff_video.sources.cropping.detect_bars", lambda *_: Crop(0, 20, 0, 20))
    assert "black bars at 0.16 s" in str(copy(source, tmp_path / "out.mkv", crop="auto").faults)


def dvd_packet(pixels):
    fields = encode(pixels[::2]), encode(pixels[1::2])
    control, (height, width) = 4 + len(b"".join(fields)), pixels.shape
    area = (width - 1 << 24 | height - 1).to_bytes(6)
    show = b"\x03\x32\x10\x04\xff\xf0\x05" + area + b"\x06" + struct.pack(">HH", 4, 4 + len(fields[0])) + b"\x01\xff"
    last = control + 4 + len(show)
    body = b"".join(fields) + struct.pack(">HH", 0, last) + show + struct.pack(">HH", 90, last) + b"\x02\xff"
    return struct.pack(">HH", 4 + len(body), control) + body


def pgs_packet(x, y):
    def segment(kind, content):
        return struct.pack(">BH", kind, len(content)) + content

    runs = (b"\0\xa8\x01" + b"\0\0") * 8  # 40 pixels of colour 1 in each of 8 rows
    return b"".join([
        segment(0x16, struct.pack(">HHBHBBBBHBBHH", WIDTH, HEIGHT, 16, 0, 0x80, 0, 0, 1, 0, 0, 0, x, y)),
        segment(0x17, struct.pack(">BB4H", 1, 0, x, y, 40, 8)),
        segment(0x14, bytes([0, 0, 1, 235, 128, 128, 255])),
        segment(0x15, b"\0\0\0\xc0" + (len(runs) + 4).to_bytes(3) + struct.pack(">HH", 40, 8) + runs),
        segment(0x80, b""),
    ])  # fmt: skip


def dvb_packet(x, y):
    def segment(kind, content):
        return struct.pack(">BBHH", 15, kind, 1, len(content)) + content

    rows = (b"\x12" + b"\x01" * 40 + b"\0\0\xf0") * 4
    return b"".join([
        segment(0x14, struct.pack(">BHH", 0, WIDTH - 1, HEIGHT - 1)),
        segment(0x10, struct.pack(">BBBBHH", 5, 8, 0, 0, x, y)),
        segment(0x11, struct.pack(">BBHHBBBBHHH", 0, 8, 40, 8, 0x6C, 0, 0, 0, 0, 0, 0)),
        segment(0x13, struct.pack(">HBHH", 0, 0, len(rows), 0) + rows),
        segment(0x80, b""),
    ])  # fmt: skip


def packet_of(codec, x, y):
    pixels = np.zeros((HEIGHT, WIDTH), np.uint8)
    pixels[y : y + 8, x : x + 40] = np.random.default_rng(0).integers(1, 4, (8, 40))
    return dvd_packet(pixels) if codec == "dvdsub" else {"pgssub": pgs_packet, "dvbsub": dvb_packet}[codec](x, y)


def shown(codec, data):
    """Return the rectangle that FFmpeg decodes."""
    packet = av.Packet(data)
    packet.pts = 0
    (rect,) = av.CodecContext.create(codec, "r").decode2(packet).rects
    return (rect.x, rect.y, rect.width, rect.height), bytes(rect.planes[0])


@pytest.mark.parametrize("codec", MOVERS)
@pytest.mark.parametrize(("y", "moved"), [(40, 20), (84, 47), (2, 1)])
def test_image_subtitles_keep_their_place_or_move_inside(codec, y, moved):
    mover = MOVERS[codec](Window(WIDTH, HEIGHT, Crop(10, 20, 0, 20)), b"size: 128x96\n")
    data = packet_of(codec, 30, y)
    assert shown(codec, mover(data)) == ((20, moved, 40, 8), shown(codec, data)[1])


@pytest.mark.integration
@pytest.mark.parametrize("codec", MOVERS)
def test_damaged_subtitles_raise_only_what_is_caught(codec):
    draw = random.Random(0)
    for _ in range(200):
        data = bytearray(packet_of(codec, 30, 40))
        data[draw.choice([draw.randrange(len(data)), draw.randrange(40), -draw.randrange(1, 30)])] = draw.randrange(256)
        with suppress(IndexError, ValueError, struct.error):
            mover = MOVERS[codec](Window(WIDTH, HEIGHT, Crop(0, 20, 0, 20)), b"")
            assert isinstance(mover(bytes(data[: draw.choice([len(data), draw.randrange(len(data))])])), bytes)


@pytest.mark.integration
def test_the_subtitles_of_a_cropped_file_have_its_canvas(tmp_path):
    plain, source = write(tmp_path / "plain.mkv", moments(3)), tmp_path / "in.mkv"
    with av.open(str(plain)) as video, av.open(str(source), "w") as output:
        copied, text = output.add_stream_from_template(video.streams[0], opaque=True), output.add_mux_stream("dvdsub")
        packet = av.Packet(packet_of("dvdsub", 30, 84))
        packet.stream, packet.pts, packet.dts, packet.time_base = text, 0, 0, Fraction(1, 1000)
        output.mux(packet)
        for packet in (packet for packet in video.demux() if packet.size):
            packet.stream = copied
            output.mux(packet)
    result = copy(source, tmp_path / "out.mkv", crop="128x56+0+20", strict=True)
    with av.open(str(result.target)) as container:
        stream = container.streams.subtitles[0]
        assert result.verification.ok and b"size: 128x56" in stream.codec_context.extradata
        assert shown("dvdsub", bytes(next(container.demux(stream))))[0] == (30, 47, 40, 8)


@pytest.mark.slow
@pytest.mark.integration
def test_the_pictures_of_a_sup_file_follow_the_crop(tmp_path):
    source = write(tmp_path / "in.mkv", moments(3))
    data = bytearray(pgs_packet(30, 84))
    head = b"PG" + struct.pack(">II", 900, 0)
    (tmp_path / "in.sup").write_bytes(b"".join(head + data[at - 3 : end] for _, at, end in segments(data, 0, 1)))
    copy(source, tmp_path / "out.mkv", crop="128x56+0+20", strict=True)
    moved = packets(tmp_path / "out.sup", "subtitles")
    assert shown("pgssub", b"".join(packet for _, packet in moved))[0] == (30, 47, 40, 8)
    assert {time_s for time_s, _ in moved} == {Fraction(1, 100)}
