"""Messages about settings that a preset gave, and jobs of presets that have changed since."""

from dataclasses import replace

from click.testing import CliRunner

from cli.main import cli
from osediff_video import read_preset
from osediff_video.job.begin import plan_run
from osediff_video.planning.order import Order
from tests.support.plain_resize import PlainResize
from tests.support.released_jobs import rewrite_job
from tests.support.split_jobs import plan_job


def test_a_message_names_the_preset_and_no_flag_that_was_not_typed(here):
    (here / "mine.toml").write_text('[encoding]\ncodec = "x265"\n[encoding.options]\naq-mode = "3"\n')
    said = CliRunner().invoke(cli, ["upscale", "in.mkv", "--preset-file", "mine.toml"]).output
    assert "preset mine.toml, option aq-mode=3: " in said and "x265-params" in said and "--" not in said


def test_animation_is_deinterlaced_but_its_older_jobs_go_on_as_they_began(here):
    video = read_preset("animation").video
    assert video.deinterlace == "auto"
    order = Order(here / "in.mkv", here / "out.mkv", 1.0, options=video)
    planned = plan_job(replace(order, options=replace(video, deinterlace="off")), PlainResize())
    rewrite_job(planned.target, "0.3.0")
    assert plan_run(order)[0].options.deinterlace == "off"
