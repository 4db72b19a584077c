"""What a result's format cannot hold is written beside it, and what a file means stays true."""

import struct
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image, ImageSequence
from PIL.TiffImagePlugin import IFDRational, ImageFileDirectory_v2

from cli.main import cli
from image_core.errors import MediaError
from osediff_video import Encoding, VideoOptions, restore, upscale, upscale_image
from osediff_video.media.projection import read_projection
from osediff_video.media.side_data import SPHERICAL, find_side_data
from osediff_video.media.writing.movie_boxes import reserve_boxes, write_boxes
from osediff_video.metadata.boxes import Box, pack_boxes
from osediff_video.metadata.movie import MovieMetadata
from tests.osediff_video.media.test_crop import pgs_packet
from tests.support.broadcasts import Part, Tone, hear, write_broadcast
from tests.support.media_files import packets, sample_image, write_video

pytestmark = pytest.mark.integration

PLAIN = {"model": "none", "scale": 2}
FRAMES = [512 * number for number in range(25)]


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def list_names(folder="."):
    return sorted(path.name for path in Path(folder).iterdir() if not path.name.startswith("."))


def remux(target, add=lambda _: (), frames=FRAMES, **options):
    """Write a video with further streams. add: returns their packets."""
    with av.open(str(write_video(Path(".plain.mp4"), frames))) as plain, av.open(target, "w", **options) as output:
        video = output.add_stream_from_template(plain.streams.video[0], opaque=True)
        others = list(add(output))
        for packet in plain.demux(video=0):
            if packet.size:
                packet.stream = video
                output.mux(packet)
        output.mux(others)
    return Path(target)


def add_subtitles(codec, data, language="eng", is_default=False):
    def add(output):
        stream = output.add_mux_stream(codec)
        stream.metadata["language"] = language
        stream.disposition = int(is_default)
        packet = av.Packet(data)
        packet.stream, packet.time_base = stream, Fraction(1, 1000)
        packet.pts = packet.dts = packet.duration = 400
        return [packet]

    return add


@pytest.mark.slow
def test_the_subtitles_of_a_disc_lie_beside_an_mp4_once():
    english, french = (add_subtitles("pgssub", pgs_packet(10, y), name) for y, name in ((10, "eng"), (20, "fra")))
    Path("Films").mkdir()
    remux("Films/a.mkv", lambda output: [*english(output), *french(output)])
    for _ in range(2):
        (item,) = restore("Films", model="none", settings={"scale": 1}, overwrite=True, restart=True).items
        assert list_names("Films_restored") == ["a.eng.sup", "a.fra.sup", "a.mp4", "restore-report.html"]
    assert any("a.fra.sup" in note for note in item.notes)
    found = packets(Path("Films_restored/a.fra.sup"), "subtitles")
    assert b"".join(data for _, data in found) == pgs_packet(10, 20)
    assert {time_s for time_s, _ in found} == {Fraction(2, 5)}


@pytest.mark.slow
@pytest.mark.parametrize("target", ["out.gif", "out/%03d.png"])
def test_a_gif_and_frames_get_their_audio_beside_them(target):
    tones = Tone(language="eng"), Tone(1320, "ac3", language="deu")
    upscale(write_broadcast(Path("tv.ts"), Part(1, tones)), target, **PLAIN)
    assert [hear(Path(f"out.{language}.mka"), 0.5) for language in ("eng", "deu")] == [[880], [1320]]


@pytest.mark.slow
def test_text_subtitles_lie_beside_a_transport_stream():
    upscale(remux("a.mkv", add_subtitles("subrip", b"Hello")), "out.ts", **PLAIN)
    assert "00:00:00,400 --> 00:00:00,800\nHello" in Path("out.eng.srt").read_text()


@pytest.mark.slow
def test_closed_captions_lie_beside_a_codec_without_them(shared):
    source = shared / "cases/closed_captions.ts"
    upscale(source, "out.mkv", encoding=Encoding(codec="ffv1"), **PLAIN)
    with av.open("out.scc") as container:
        assert any(packet.size for packet in container.demux())


def test_audio_that_cannot_be_kept_fails_before_the_work_until_that_is_accepted():
    source = write_video(Path("a.mp4"), FRAMES, sound_from=Fraction(0))
    source.write_bytes(source.read_bytes().replace(b"mp4a", b"zzzz").replace(b"esds", b"free"))
    with pytest.raises(MediaError, match=r"would be silent.*--allow-damaged"):
        upscale(source, **PLAIN)
    assert list_names() == ["a.mp4"]
    assert upscale(source, video=VideoOptions(allow_damaged=True), **PLAIN).frames == 25


@pytest.mark.slow
@pytest.mark.parametrize("is_default", [False, True])
def test_subtitles_stay_on_or_off(is_default):
    source = remux("a.mkv", add_subtitles("subrip", b"Hello", is_default=is_default))
    for target in ("once.mp4", "twice.mp4", "thrice.mov"):
        source = upscale(source, target, **PLAIN).target
        with av.open(target) as container:
            assert bool(container.streams.subtitles[0].disposition & av.stream.Disposition.default) == is_default


def write_sphere(mapping, stereo_mode):
    pose = Box(b"prhd", bytes(4) + struct.pack(">3i", 90 << 16, -10 << 16, 0))
    sphere = Box(b"sv3d", pack_boxes([Box(b"svhd", bytes(5)), Box(b"proj", pack_boxes([pose, mapping]))]))
    boxes = MovieMetadata(of_samples=[Box(b"st3d", stereo_mode.to_bytes(5)), sphere])
    remux(
        "sphere.mp4", lambda output: reserve_boxes(output, boxes) and (), FRAMES[:3], options={"movflags": "+faststart"}
    )
    write_boxes(Path("sphere.mp4"), boxes)
    return Path("sphere.mp4")


@pytest.mark.ci_cases("mapping0-1", "mapping1-0")
@pytest.mark.parametrize("stereo_mode", [0, 1])
@pytest.mark.parametrize("mapping", [Box(b"equi", bytes(12) + (1 << 30).to_bytes(4) * 2), Box(b"cbmp", bytes(12))])
def test_a_projection_passes_through_every_container_that_has_one(mapping, stereo_mode):
    source = write_sphere(mapping, stereo_mode)
    expected = read_projection(source, "mp4")
    assert expected == (*mapping, (90, -10, 0), "top_bottom" * stereo_mode)
    for target in ("a.mkv", "b.webm", "c.mov", "d.mp4"):
        result = upscale(source, target, model="none", scale=1, video=VideoOptions(strict=True))
        assert result.verification.ok, result.verification
        source = result.target
        with av.open(target) as container:
            assert read_projection(source, container.format.name) == expected
        assert SPHERICAL in find_side_data(source)[0]  # by FFmpeg
    cropped = upscale(source, "e.mp4", video=VideoOptions(crop="16x16+0+0"), **PLAIN)
    assert any("does not fit a cropped picture" in note for note in cropped.notes)


def list_frames(path):
    with Image.open(path) as image:
        return [np.asarray(frame.convert("RGB")) for frame in ImageSequence.Iterator(image)]


def write_pages(name, count=3, **options):
    first, *others = (Image.fromarray(sample_image(number, 24, 32 + 8 * number)) for number in range(count))
    first.save(name, save_all=True, append_images=others, **options)
    return Path(name)


def test_every_page_is_kept_in_a_tiff_or_beside_another_format():
    source = write_pages("scan.tif", dpi=(100, 100))
    expected = [upscale_image(page, **PLAIN) for page in list_frames(source)]
    assert all(map(np.array_equal, list_frames(upscale_image(source, "out.tif", strict=True, **PLAIN)), expected))
    with Image.open("out.tif") as image:
        assert [page.info["dpi"] for page in ImageSequence.Iterator(image)] == [(200, 200)] * 3
    Path("out.tif").unlink()
    for _ in range(2):
        assert CliRunner().invoke(cli, ["image", ".", "--model", "none", "--scale", "2"]).exit_code == 0
        assert list_names() == ["scan.tif", "scan_x2.page2.png", "scan_x2.page3.png", "scan_x2.png"]
    assert np.array_equal(list_frames("scan_x2.page3.png")[0], expected[2])


def test_every_image_of_a_heic_is_kept():
    library = pytest.importorskip("pillow_heif")
    file = library.HeifFile()
    for number in range(2):
        file.add_from_pillow(Image.fromarray(sample_image(number, 64, 64 + 16 * number)))
    file.save("burst.heic", primary_index=1)
    pages = list_frames(upscale_image("burst.heic", "out.tif", **PLAIN))
    assert [page.shape[1] for page in pages] == [160, 128]


def write_animation(name, durations, images=None):
    first, *others = map(Image.fromarray, images or [sample_image(number) for number in range(len(durations))])
    first.save(name, save_all=True, append_images=others, duration=durations, loop=0)
    return Path(name)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "beside"), [("a.png", "mkv"), ("a.webp", "mkv"), ("a.gif", "gif")])
def test_an_animation_keeps_its_frames_in_every_command(name, beside):
    source = write_animation(name, [100] * 3)
    upscale_image(source, **PLAIN)
    assert len(packets(Path(f"a_x2.animation.{beside}"), "video")) == 3
    (item,) = restore(source, model="none").items
    assert item.target.name == "a.mp4" and len(packets(item.target, "video")) == 3


@pytest.mark.parametrize("trailer", [b"", b"\0\0\x30\x0aSEFH SEFT"])
def test_the_video_of_a_motion_photo_lies_beside_a_png(trailer):
    video = write_video(Path(".clip.mp4"), FRAMES).read_bytes()
    Image.fromarray(sample_image(0)).save("photo.jpg", xmp=b'<x GCamera:MotionPhoto="1"/>')
    Path("photo.jpg").write_bytes(Path("photo.jpg").read_bytes() + video + trailer)
    upscale_image("photo.jpg", **PLAIN)
    assert Path("photo_x2.motion.mp4").read_bytes() == video
    assert video in upscale_image("photo.jpg", "out.jpg", **PLAIN).read_bytes()
    assert not Path("out.motion.mp4").exists()


@pytest.mark.parametrize(("delays", "shown"), [([10] * 4, [100] * 4), ([10, 20, 0, 50], [100, 20, 100, 50])])
def test_a_gif_plays_as_in_a_browser(delays, shown):
    source = write_animation("a.gif", delays)
    with Image.open(upscale(source, **PLAIN).target) as image:
        assert [frame.info["duration"] for frame in ImageSequence.Iterator(image)] == shown
    with av.open(str(upscale(source, "a.mp4", **PLAIN).target)) as container:
        assert container.duration == 1000 * sum(shown)


@pytest.mark.slow
def test_each_scene_of_a_gif_gets_its_own_colours():
    rng = np.random.default_rng(0)
    scenes = [
        (rng.integers(0, 64, (48, 64, 3)) + 190 * np.array(corner)).astype(np.uint8) for corner in np.ndindex(2, 2, 2)
    ]
    source = write_animation("a.gif", [100] * 9, [*scenes, scenes[0]])
    result = upscale(source, model="none", scale=1).target
    for before, after in zip(list_frames(source), list_frames(result), strict=True):
        assert np.abs(before.astype(int) - after).mean() < 1


@pytest.mark.parametrize("hidden", ["picture", "flat"])
def test_colours_under_an_alpha_of_zero_are_kept_and_give_no_fringe(hidden):
    wall = sample_image(0, 32, 32) if hidden == "picture" else np.full((32, 32, 3), 255, np.uint8)
    texture = np.dstack([wall, np.zeros((32, 32), np.uint8)])
    texture[4:12, 4:12] = 200, 0, 0, 255
    result = upscale_image(texture, **PLAIN)
    assert np.abs(result[result[..., 3] > 0][:, :3].astype(int) - (200, 0, 0)).max() <= 2
    if hidden == "picture":
        assert np.array_equal(result[32:, :, :3], upscale_image(texture[..., :3], **PLAIN)[32:])


def upscale_tags(tags):
    directory = ImageFileDirectory_v2()
    for tag, value in tags.items():
        directory[tag] = value
    Image.fromarray(sample_image(0, 24, 32)).save("a.tif", tiffinfo=directory)
    with Image.open(upscale_image("a.tif", "out.tif", model="none", scale=4, strict=True)) as image:
        return dict(image.tag_v2)


@pytest.mark.parametrize(("raster_type", "corner"), [(1, 0), (2, -0.5)])
def test_a_map_covers_the_same_ground(raster_type, corner):
    matrix = (10.0, 1.0, 0.0, 500.0, 1.0, -10.0, 0.0, 900.0, *[0.0] * 7, 1.0)
    keys = 1, 1, 0, 1, 1025, 0, 1, raster_type
    before = {33550: (10.0, 10.0, 0.0), 33922: (2.0, 3.0, 0.0, 500.0, 900.0, 0.0), 34264: matrix, 34735: keys}
    after = upscale_tags(before)

    def locate(tags, column, row):
        place = np.array([column, row]) + corner
        by_tie_point = tags[33922][3:5] + (place - tags[33922][:2]) * tags[33550][:2] * (1, -1)
        return [*by_tie_point, *(np.reshape(tags[34264], (4, 4)) @ (*place, 0, 1))]

    for column, row in ((0, 0), (32, 24)):
        assert locate(after, 4 * column, 4 * row) == pytest.approx(locate(before, column, row))


@pytest.mark.parametrize("resolution", [3.1, 0.00037])
def test_a_micrograph_keeps_its_calibration(resolution):
    ratio = IFDRational(resolution)
    after = upscale_tags({270: "ImageJ=1.54f\nunit=micron\nxorigin=2.5\n", 282: ratio, 283: ratio, 296: 1})
    assert float(after[282]) == pytest.approx(4 * resolution, rel=1e-5) and "xorigin=10\n" in after[270]
    Path("out.tif").unlink()
    after = upscale_tags({270: '<OME><Pixels SizeX="32" SizeY="24" PhysicalSizeX="0.5" PhysicalSizeY="0.5"/></OME>'})
    assert 'SizeX="128" SizeY="96" PhysicalSizeX="0.125" PhysicalSizeY="0.125"' in after[270]
