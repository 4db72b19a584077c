"""A video keeps when and where it was made, and with `tv` it suits a TV."""

from datetime import datetime
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

from osediff_video import Encoding, OutputError, VideoOptions, probe, upscale
from osediff_video.media.probe import probe as probe_info
from osediff_video.media.recording import find_recording
from osediff_video.metadata.boxes import find_box, parse_boxes
from osediff_video.metadata.movie import read_keys
from osediff_video.types import ColorTags
from tests.support.media_files import read, sample_image, write_video
from tests.support.tagged_files import (
    XMP,
    add_phone_boxes,
    encode_dv_frame,
    pack_box,
    save_jpeg,
    stamp_dv_frame,
    write_avchd,
)

AUGUST, DECEMBER = datetime(2003, 8, 9, 10, 11, 12), datetime(2003, 12, 24, 18)
LOCAL_TIME = "com.apple.quicktime.creationdate"


def convert(source, target, tv=False, **options):
    """Return the result's tags and all notes."""
    notes = []
    result = upscale(
        source,
        target,
        model="none",
        scale=None if "size" in options else 1,
        video=VideoOptions(deinterlace="off", **options),
        encoding=Encoding(preset=None if target.suffix == ".gif" else "ultrafast", tv=tv),
        planned=lambda plan: notes.extend([*plan.warnings, *(str(one) for one in plan.streams if one.lossy)]),
    )
    assert result.verification.ok
    with av.open(target) as container:
        return {key.lower(): value for key, value in container.metadata.items()}, notes


def write_tape(path, times):
    frame = encode_dv_frame()
    path.write_bytes(b"".join(stamp_dv_frame(frame, time) for time in times))
    return path


def copy_video(source, target, **tags):
    with av.open(source) as original, av.open(target, "w") as container:
        stream = container.add_stream_from_template(original.streams.video[0])
        container.metadata.update(tags)
        for packet in (packet for packet in original.demux(video=0) if packet.size):
            packet.stream = stream
            container.mux(packet)
    return target


@pytest.mark.parametrize("suffix", [".dv", ".avi", ".mov"])
def test_a_tape_has_its_first_date_in_any_container_and_names_later_ones(tmp_path, suffix):
    tape = write_tape(tmp_path / "tape.dv", [None] * 8 + [AUGUST] * 30 + [DECEMBER] * 2)
    if suffix != ".dv":
        tape = copy_video(tape, tmp_path / f"tape{suffix}", creation_time="2020-01-01T00:00:00Z")
    info = probe_info(tape)
    whole = find_recording(info)
    assert whole.tags == (("creation_time", "2003-08-09T10:11:12Z"),) and not whole.notes
    assert len(whole.losses) == 1 and "2003-12-24" in whole.losses[0][1]
    assert not find_recording(info, 0, 1.0).losses
    assert find_recording(info, 1.29).tags == (("creation_time", "2003-12-24T18:00:00Z"),)


def test_a_take_across_midnight_has_one_date(tmp_path):
    times = datetime(2009, 12, 31, 23, 59, 59), datetime(2010, 1, 1)
    assert not find_recording(probe_info(write_tape(tmp_path / "tape.dv", times))).losses


@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".mp4", ".mov", ".mkv"])
def test_avchd_keeps_its_time_zone_and_location(tmp_path, suffix):
    degrees = {0xB1: b"S\0\0\0", 0xB2: b"\0\x21\0\1", 0xB3: b"\0\x1e\0\1", 0xB4: b"\0\0\0\1"}
    degrees |= {0xB5: b"E\0\0\0", 0xB6: b"\0\x97\0\1", 0xB7: b"\0\x0f\0\1", 0xB8: b"\0\0\0\1"}
    source = write_avchd(tmp_path / "in.mts", [AUGUST] * 3, zone=0x14, tags=degrees)
    tags, notes = convert(source, tmp_path / f"out{suffix}", strict=True)
    assert tags["creation_time"].startswith("2003-08-09T00:11:12") and tags[LOCAL_TIME] == "2003-08-09T10:11:12+1000"
    assert tags["location"] == "-33.500000+151.250000/" and not notes


@pytest.mark.slow
@pytest.mark.integration
def test_a_clock_that_was_not_set_gives_one_note_and_no_date(tmp_path):
    for source in write_tape(tmp_path / "a.dv", [None]), write_avchd(tmp_path / "b.mts", [None] * 9):
        tags, notes = convert(source, source.with_suffix(".mp4"))
        assert not {"creation_time", LOCAL_TIME} & tags.keys() and ["clock" in note for note in notes] == [True]


@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".mp4", ".mov"])
def test_a_location_is_in_the_boxes_of_android_and_ios(tmp_path, suffix):
    source = add_phone_boxes(write_video(tmp_path / "in.mp4", [0, 512]))
    convert(source, tmp_path / f"out{suffix}", strict=True)
    data = (tmp_path / f"out{suffix}").read_bytes()
    movie = parse_boxes(find_box(parse_boxes(data), b"moov"))
    assert find_box(parse_boxes(find_box(movie, b"udta")), b"\xa9xyz").endswith(b"+50.9375+006.9603/")
    assert read_keys(find_box(movie, b"meta"))[b"com.apple.quicktime.location.ISO6709"].endswith(b"+50.9375+006.9603/")
    assert XMP % 1 in data and data.index(b"moov") < data.index(b"mdat")


@pytest.mark.slow
@pytest.mark.integration
def test_a_part_keeps_the_cover(tmp_path):
    cover = save_jpeg(sample_image(1))
    item = pack_box(b"covr", pack_box(b"data", (13).to_bytes(4), bytes(4), cover))
    meta = pack_box(b"meta", bytes(4), pack_box(b"hdlr", bytes(8), b"mdirappl", bytes(9)), pack_box(b"ilst", item))
    source = add_phone_boxes(write_video(tmp_path / "in.mp4", [0, 512, 1024]), meta)
    convert(source, tmp_path / "out.mp4", start_s=Fraction(1, 25), strict=True)
    assert cover in (tmp_path / "out.mp4").read_bytes()


@pytest.mark.integration
def test_what_a_container_cannot_hold_is_named_and_fails_strict(tmp_path):
    phone = add_phone_boxes(write_video(tmp_path / "phone.mp4", [0, 512]))
    card = write_avchd(tmp_path / "card.mts", [AUGUST] * 9, tags={0xA1: b"\0\x1c\0\x0a"})
    timed = write_video(tmp_path / "timed.mkv", [0, 512, 1024], timecode="01:00:00:00")
    frames = [Image.fromarray(sample_image(index)) for index in range(2)]
    frames[0].save(tmp_path / "loop.webp", save_all=True, append_images=frames[1:], xmp=XMP % 1)
    for source, suffix, options, words in [
        (phone, ".mkv", {}, "XMP.*CNMN"),
        (phone, ".ts", {}, "the location"),
        (card, ".ts", {}, "exposure.*the recording date"),
        (timed, ".mkv", {"start_s": Fraction(1, 25)}, "timecode"),
        (tmp_path / "loop.webp", ".mkv", {}, "XMP"),
    ]:
        with pytest.raises(OutputError, match=words):
            convert(source, tmp_path / f"out{suffix}", strict=True, **options)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(
    ("tags", "size", "expected"),
    [
        ((5, 2, 2, 2), "720p", ColorTags(1, 1, 1, False)),
        (None, "720p", ColorTags(1, 1, 1, False)),
        ((6, 1, 6, 6), "720p", ColorTags(1, 6, 6, False)),
        ((6, 2, 2, 2), "240p", ColorTags(6, 1, 1, False)),
    ],
    ids=["full range", "untagged", "tagged SD", "stays SD"],
)
def test_a_result_for_a_tv_has_complete_tags_and_the_same_colours(tmp_path, tags, size, expected):
    patches = np.array([[(230, 30, 30), (30, 200, 60)], [(20, 40, 220), (6, 6, 6)]], np.uint8)
    image = patches.repeat(60, 0).repeat(80, 1)
    source = write_video(tmp_path / "in.mkv", [0], images=[image], size=(120, 160), tags=tags, options={"qp": "0"})
    convert(source, tmp_path / "out.mp4", tv=True, size=size)
    assert probe_info(tmp_path / "out.mp4").color == expected
    result = read(tmp_path / "out.mp4")[0].image
    rows, columns = result.shape[0] // 4, result.shape[1] // 4
    before = read(source)[0].image[30::60, 40::80]
    assert np.abs(result[rows :: 2 * rows, columns :: 2 * columns].astype(int) - before).max() <= 3


@pytest.mark.integration
def test_hdr_keeps_its_matrix_and_a_high_frame_rate_gets_a_note(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 64, 128], size=(120, 160), tags=(9, 1, 9, 18), last_duration=64)
    plan = probe(source, tmp_path / "out.mp4", video=VideoOptions(size="720p"), encoding=Encoding(tv=True))
    assert plan.encoder.color == ColorTags(9, 9, 18, False) and "at most 60 fps" in str(plan.warnings)


@pytest.mark.integration
@pytest.mark.parametrize(("audio", "rate"), [("aac", 48000), ("copy", 96000)])
def test_audio_for_a_tv_has_at_most_48_khz_unless_it_is_copied(tmp_path, audio, rate):
    with av.open(tmp_path / "in.mp4", "w") as container:
        video = container.add_stream("libx264", rate=2, width=64, height=48)
        track = container.add_stream("aac", rate=96000, layout="mono")
        noise = np.random.default_rng(0).normal(0, 0.1, 12000).repeat(8).astype(np.float32)
        samples = av.AudioFrame.from_ndarray(noise[None], "fltp", "mono")
        samples.sample_rate, samples.pts = 96000, 0
        for index in range(2):
            container.mux(video.encode(av.VideoFrame.from_ndarray(sample_image(index))))
        container.mux([*video.encode(), *track.encode(samples), *track.encode()])
    _, notes = convert(tmp_path / "in.mp4", tmp_path / "out.mp4", tv=True, audio=audio)
    with av.open(tmp_path / "out.mp4") as container:
        assert container.streams.audio[0].codec_context.sample_rate == rate
    assert ("--audio aac" in str(notes)) == (audio == "copy")
