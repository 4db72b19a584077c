"""A slash at the end of --output names a folder, which is created."""

import pytest
from click.testing import CliRunner

from cli.main import cli


@pytest.mark.integration
@pytest.mark.parametrize(
    ("line", "made"),
    [
        ("upscale in.mkv -o new/ --model none", "new/in_x2.mkv"),
        ("upscale in.mkv --output=a/b.mp4/ --model none", "a/b.mp4/in_x2.mkv"),
        ("plan in.mkv -o new/ --model none", "new/in_x2.mkv.osediff"),
        ("image in.png -o a/b/ --model none", "a/b/in_x2.png"),
        ("image in.png two.png -o a/b.png/ --model none", "a/b.png/two_x2.png"),
        ("still in.mkv --at 0 -o new/", "new/in_0s.png"),
        ("compare in.png two.png -o new/", "new/in_vs_two.png"),
    ],
)
def test_a_slash_names_a_folder(here, line, made):
    outcome = CliRunner().invoke(cli, line.split())
    assert outcome.exit_code == 0 and (here / made).exists(), outcome.output


def test_no_folder_is_created_for_a_missing_source(here):
    for command in ("upscale none.mkv", "image none.png"):
        assert CliRunner().invoke(cli, [*command.split(), "-o", "new/"]).exit_code == 1
    assert not (here / "new").exists()
