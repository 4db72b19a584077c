"""The retired commands of `train` run as they were typed."""

import json
import runpy
import sys

import pytest

from tests.support.train_recipes import write_chain, write_images
from train.export import export_run
from train.runs import plan_runs

pytestmark = pytest.mark.integration


@pytest.fixture
def typed(monkeypatch, capsys, tmp_path):
    """Run `python -m MODULE WORDS` in this process, and return what it printed."""
    monkeypatch.chdir(tmp_path)

    def run(module, *words):
        monkeypatch.setattr("sys.argv", [module, *map(str, words)])
        monkeypatch.delitem(sys.modules, module, raising=False)
        runpy.run_module(module, run_name="__main__")
        printed = capsys.readouterr()
        assert "retired" in printed.out + printed.err
        return printed.out

    return run


@pytest.mark.parametrize("line", ["data.pool lite-clear", "int8 B --images I", "small_networks.light_unet B R"])
def test_a_retired_step_ends_with_a_note(line, typed):
    typed(*f"train.{line}".split())


def test_slices_train_from_nothing_to_a_bundle(typed, tmp_path):
    (tmp_path / "images").mkdir()
    files, steps = write_chain(tmp_path, write_images(tmp_path / "images", count=7)), []
    for _ in range(4):
        typed("train.slices", "pack", "slice.tar", "--limit-mb", 2.32, "--recipes", *files)
        typed("train.slices", "run", "slice.tar", "--minutes", 1e-9, "--out", "result.tar")
        steps.append(list(json.loads(typed("train.slices", "unpack", "result.tar"))["steps"].values()))
    assert steps == [[1, 0, 0], [2, 1, 0], [2, 2, 1], [2, 2, 2]]
    last = plan_runs(files, (), tmp_path / "runs")[-1]
    assert export_run(last.folder, last.recipe, tmp_path / "model").is_dir()
