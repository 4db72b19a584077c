"""The list of models and its errors lead to the few usual choices."""

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.main import cli
from image_core.errors import ModelNotFoundError
from image_core.models.catalogue import find_model

README = Path(__file__).parents[2] / "README.md"


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("osediff", "sd21"),
        ("OSEDiff-face", "sd21"),
        ("Real-ESRGAN", "realesrgan-x4plus"),
        ("standart", "standard"),
        ("seedvr", "seedvr2"),
        ("lite_x2", "lite-x2"),
        ("xyz", None),
    ],
)
def test_an_unknown_name_gets_the_nearest_one(name, meant):
    with pytest.raises(ModelNotFoundError, match="fast, standard, best") as caught:
        find_model(name)
    assert re.findall(r"did you mean (\S+)\?", str(caught.value)) == ([meant] if meant else [])
    assert "faithful" not in str(caught.value)


def test_the_list_begins_with_the_choices_and_the_times_of_the_readme():
    lines = CliRunner().invoke(cli, ["models", "list"]).stdout.splitlines()
    rows = re.findall(r"^\| `(\w+)`.*\| (x2: .*min) \|", README.read_text(encoding="utf-8"), re.MULTILINE)
    assert len(rows) == 3
    for line, (name, times) in zip(lines[1:], rows, strict=False):
        assert line.split()[0] == name and times.replace(":", "") in line
    at_x4 = dict(re.findall(r"^(lite|best): +x4 .* ([\d.]+) min", "\n".join(lines), re.MULTILINE))
    assert [at_x4["lite"], at_x4["best"]] == [times.split()[-2] for _, times in rows[1:]]
