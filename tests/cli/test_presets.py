"""Presets: those of the package are sound, what the user types wins, and every mistake in a file is one line."""

import json
from fractions import Fraction

import pytest

from cli.main import cli
from cli.model_options import image_options
from image_core.options.upscale import UpscaleOptions
from osediff_video import Encoding, PresetError, VideoOptions, read_preset
from osediff_video import probe as plan_of
from osediff_video.media.probe import probe
from osediff_video.planning.presets import SHIPPED, preset_names, preset_text
from tests.cli.test_cli import run
from tests.support.media_files import write_video


def values_of(*words):
    """The values that the body of `upscale` would get."""
    command = cli.get_command(None, "upscale")
    return command.make_context("upscale", [str(word) for word in words]).params


def write(folder, text):
    path = folder / "own.toml"
    path.write_text(text)
    return path


@pytest.mark.parametrize("name", preset_names())
def test_each_preset_is_sound_and_explains_itself(name):
    preset = read_preset(name)
    assert preset.summary and preset.model in ("auto-crisp", "auto-faithful")
    assert (preset.image, preset.video, preset.encoding) != (UpscaleOptions(), VideoOptions(), Encoding())
    lines = preset_text(name).splitlines()
    for setting in set(preset.given) - {"crf"}:  # a reason stands above the setting, or above the one before it
        place = next(n for n, line in enumerate(lines) if line.startswith(setting))
        assert lines[place - 1].startswith("#"), setting
    assert run("presets", "show", name).splitlines() == lines


def test_show_writes_utf_8_and_replaces_a_file_only_on_request(tmp_path):
    source = tmp_path / "source.toml"
    source.write_text('summary = "Плёнки"\n', encoding="utf-8-sig")
    mine = tmp_path / "mine.toml"
    run("presets", "show", source, "-o", mine)
    assert "--overwrite" in run("presets", "show", "vhs", "-o", mine, code=1)
    assert mine.read_text(encoding="utf-8") == 'summary = "Плёнки"\n'
    run("presets", "show", "vhs", "-o", mine, "--overwrite")
    assert mine.read_text(encoding="utf-8") == preset_text("vhs")
    assert "not a file" in run("presets", "show", "vhs", "-o", tmp_path, "--overwrite", code=1)
    assert "b.toml" in run("presets", "show", "vhs", "-o", tmp_path / "a" / "b.toml", code=1)
    assert set(tmp_path.iterdir()) == {source, mine}


def test_the_list_names_every_preset_with_its_summary():
    output = run("presets", "list")
    assert preset_names() == sorted(path.stem for path in SHIPPED.iterdir())
    assert {"phone", "dvd", "vhs", "animation", "web", "film-scan", "old-film", "archive"} == set(preset_names())
    assert all(name in output and read_preset(name).summary in output for name in preset_names())


def test_a_preset_holds_until_the_user_says_otherwise(tmp_path):
    own = write(
        tmp_path,
        'model = "lite-faithful"\n[image]\nadaptive = true\nstrength = 0.5\n'
        + '[video]\nsize = "720p"\nfps = "30000/1001"\nstrict = true\n'
        + '[encoding]\npreset = "slow"\ncrf = 20\n[encoding.options]\ntune = "grain"\n',
    )
    plain, given = values_of("a.mp4"), values_of("a.mp4", "--preset-file", own)
    changed = {name for name in plain if plain[name] != given[name]}
    assert changed == {
        "model", "adaptive", "strength", "size", "fps", "strict", "preset", "crf", "encoder_options",
    }  # fmt: skip
    assert given["fps"] == Fraction(30000, 1001) and given["encoder_options"] == (("tune", "grain"),)
    words = ["--no-adaptive", "--strength", 1, "--scale", 2, "--fps", 25, "--no-strict", "--preset", "fast"]
    typed = values_of("a.mp4", *words, "--model", "lite", "--crf", 9, "--preset-file", own)
    assert (typed["adaptive"], typed["strength"], typed["strict"], typed["fps"]) == (False, 1, False, 25)
    assert (typed["preset"], typed["crf"], typed["model"]) == ("fast", 9, "lite")
    assert typed["size"] is None and typed["scale"] == 2  # a typed scale wins over the size of a preset


def test_a_key_without_a_flag_holds_too(tmp_path):
    own = write(tmp_path, "[image]\ntile_overlap_px = 32\n")
    with cli.get_command(None, "upscale").make_context("upscale", ["a.mp4", "--preset-file", str(own)]) as ctx:
        assert image_options(dict(ctx.params)).tile_overlap_px == 32


@pytest.mark.slow
@pytest.mark.integration
def test_the_result_is_that_of_the_preset(tmp_path):
    source = write_video(tmp_path / "in.mp4", [512 * n for n in range(3)], size=(16, 24))
    assert "H.264, lite" in run("upscale", source, "--preset-file", "dvd", "--scale", 2)
    assert (probe(tmp_path / "in_x2.mp4").width, probe(tmp_path / "in_x2.mp4").height) == (48, 32)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("words", "size", "name"),
    [
        ("dvd", [1920, 1080], "in_x2.mkv"),
        ("animation", [1920, 1080], "in_x4.mkv"),
        ("dvd --size auto", [1920, 1080], "in_1080p.mkv"),
        ("dvd --scale 2", [1440, 960], "in_x2.mkv"),
        ("archive", [1440, 960], "in_x2.mkv"),
    ],
)
def test_presets_give_1080p_under_their_released_names(tmp_path, words, size, name):
    source = write_video(tmp_path / "in.mkv", [0, 512], size=(480, 720), aspect=Fraction(32, 27))
    plan = json.loads(run("probe", source, "--json", "--preset-file", *words.split()))
    assert [plan["output"]["width"], plan["output"]["height"]] == size and plan["target"].endswith(name)


def test_a_scale_in_python_overrides_the_size_of_a_preset(tmp_path):
    source, video = write_video(tmp_path / "in.mkv", [0, 512], size=(16, 24)), read_preset("dvd").video
    assert [plan_of(source, video=video, scale=scale).height for scale in (None, 3)] == [64, 48]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[image]\nstrenght = 1\n", "[image]: unknown key 'strenght'; did you mean 'strength'?"),
        ("[video]\ndenoise = 0.3\n", "[video]: unknown key 'denoise'; it belongs under [image]"),
        ("crf = 18\n", "unknown key 'crf'; it belongs under [encoding]"),
        ('[image]\nmodel = "lite"\n', "it belongs at the top of the file"),
        ("[image]\ntile = 256\n", "write tile_px under [image]"),
        ("[video]\ntemporal-strength = 0.5\n", "write temporal_strength under [video]"),
        ("[image]\nstrength = 3\n", "[image]: strength must be auto or a number from 0 to 2, got 3"),
        ("[image]\nstrength = true\n", "strength must be auto or a number from 0 to 2, got True"),
        ("[image]\nprompt = 3\n", "prompt must be a string, got 3"),
        ("[image]\nadaptive = 1\n", "adaptive must be true or false, got 1"),
        ("[image]\nbatch = 1.5\n", "batch must be a whole number, got 1.5"),
        ('[image]\ncolor_fix = "warm"\n', "color_fix must be one of auto, adain, wavelet, none, got 'warm'"),
        ('[video]\ndeinterlace = ["on"]\n', "deinterlace must be one of"),
        pytest.param(f"[encoding]\ncrf = {10**500}\n", "crf must be a number", id="too large a float"),
        ('[video]\nfps = "fast"\n', "fps: expected a number such as 24"),
        ("[video]\nfps = 0\n", "fps must be above 0"),
        ("[video]\nstart_s = 3\n", "start_s is a matter of a single run"),
        ('[video]\ncuts = "list.txt"\n', "cuts must be 'auto' or 'off'"),
        ('[video]\nsize = "huge"\n', "size must be like 1080p"),
        ("[encoding]\noptions = 3\n", "options must be a table"),
        ("[encoding.options]\na = [1]\n", "options must be a table"),
        ("[encodings]\ncrf = 3\n", "unknown key 'encodings'; did you mean 'encoding'?"),
        ("image = 3\n", "image must be a table"),
        ("model = 3\n", "model must be a string, got 3"),
        ("[image\n", "not readable as TOML"),
        ("a = " + "[" * 5000, "not readable as TOML"),
    ],
)
def test_a_mistake_in_a_preset_is_one_line(tmp_path, text, message):
    own = write(tmp_path, text)
    with pytest.raises(PresetError) as caught:
        read_preset(own)
    assert str(own) in str(caught.value) and message in str(caught.value) and "\n" not in str(caught.value)
    output = run("upscale", "none.mp4", "--preset-file", own, code=1)
    assert message in output and len(output.strip().splitlines()) == 1


def test_keywords_in_a_preset_are_read_in_any_case(tmp_path):
    text = 'model = "auto"\n[image]\ndenoise = "auto"\ncolor_fix = "auto"\nprompt = "AUTO"\n[video]\n'
    text += "".join(f'{key} = "auto"\n' for key in ("size", "crop", "cuts", "deinterlace"))
    lower = read_preset(write(tmp_path, text))
    assert read_preset(write(tmp_path, text.replace('"auto"', '"AUTO"'))) == lower and lower.image.prompt == "AUTO"


def test_an_unknown_name_is_answered_with_the_nearest(tmp_path):
    assert "did you mean 'vhs'?" in run("presets", "show", "vsh", code=1)
    assert "one of animation" in run("presets", "show", tmp_path / "qqq", code=1)
    (tmp_path / "binary.toml").write_bytes(b"\xff\xfe\x00")
    with pytest.raises(PresetError, match="cannot be read"):
        read_preset(tmp_path / "binary.toml")
