"""A signal or a step that is not finite costs no work."""

import logging
import os
import select
import signal
import subprocess
import sys
import time
from contextlib import contextmanager, suppress

import psutil
import pytest
import torch

from image_core.errors import ModelNotFoundError
from tests.support.train_recipes import ENVIRONMENT, tiny
from tests.support.training_runs import learnt, quiet, same
from train.divergence import DivergedError
from train.interrupts import GRACE_S
from train.loop import run
from train.stages.generator import GeneratorStage
from train.state import read_run

pytestmark = pytest.mark.integration

SHORT = ("loop.batch=1", "loop.checkpoint_every=100", "loop.log_every=1")


@pytest.fixture(autouse=True)
def _as_in_a_terminal():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores it
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.ci_cases("15")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_saves_a_checkpoint_that_resumes_to_the_same_bits(tmp_path, images, number):
    recipe = tiny(tmp_path, images, *SHORT, "loop.steps=3")
    handler = signal.getsignal(number)
    with pytest.raises(KeyboardInterrupt, match="stopped at step 2 of 3"):
        run(recipe, tmp_path / "cut", lambda values: values["step"] == 1 and signal.raise_signal(number))
    assert signal.getsignal(number) is handler
    assert read_run(tmp_path / "cut")["step"] == 2
    for name in ("cut", "whole"):
        run(recipe, tmp_path / name, quiet)
    assert same(learnt(tmp_path / "cut"), learnt(tmp_path / "whole"))


@pytest.mark.slow
@pytest.mark.skipif(os.name == "nt", reason="signals a process group")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_the_command_and_its_workers_stop_with_one_line(tmp_path, images, number):
    tiny(tmp_path, images)
    settings = (*SHORT, f"data.folder='{images}'", "data.workers=1", "loop.steps=100000")
    words = [sys.executable, "-m", "osediff_video", "train", "tiny.toml", *(f"--set={one}" for one in settings)]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, cwd=tmp_path, env=ENVIRONMENT, start_new_session=True, **pipes) as process:
        assert process.stdout.readline().startswith("step 1")
        os.killpg(process.pid, number)
        _, errors = process.communicate(timeout=120)
    assert process.returncode == 1
    assert "Traceback" not in errors
    assert f"stopped at step {read_run(tmp_path / 'runs/tiny')['step']} of" in errors.splitlines()[-1]


@pytest.mark.slow
@pytest.mark.skipif(os.name == "nt", reason="stops and kills processes")
@pytest.mark.parametrize("event", ["second Ctrl-C", "killed worker"])
def test_the_command_exits_while_it_waits_for_a_worker(tmp_path, images, event):
    tiny(tmp_path, images)
    settings = (*SHORT, f"data.folder='{images}'", "data.workers=2", "loop.steps=100000")
    words = [sys.executable, "-m", "osediff_video", "train", "tiny.toml", *(f"--set={one}" for one in settings)]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, cwd=tmp_path, env=ENVIRONMENT, start_new_session=True, **pipes) as process:
        try:
            while not process.stdout.readline().startswith("step 2"):
                assert process.poll() is None
            workers = [one for one in psutil.Process(process.pid).children() if "spawn_main" in str(one.cmdline())]
            workers[0].suspend()
            while select.select([process.stdout], [], [], 3)[0]:  # until the prefetched batches are used up
                assert os.read(process.stdout.fileno(), 4096)
            if event == "killed worker":
                workers[1].kill()
            else:
                process.send_signal(signal.SIGINT)
                time.sleep(GRACE_S + 0.5)
                process.send_signal(signal.SIGINT)
            _, errors = process.communicate(timeout=120)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    assert process.returncode == 1
    assert "Traceback" not in errors
    assert "again to resume" in errors.splitlines()[-1]


@pytest.mark.slow
def test_a_gpu_that_cannot_compute_is_passed_over_unless_it_is_named(tmp_path, images, monkeypatch, caplog):
    monkeypatch.setattr("image_core.device.choice.may_have_gpu", lambda: True)
    monkeypatch.setattr("image_core.device.choice.find_best_device", lambda: "cuda:99")
    assert run(tiny(tmp_path, images, *SHORT, "loop.steps=1", "loop.device=auto"), tmp_path / "run", quiet) == 1
    assert any("using the CPU" in message for message in caplog.messages)
    with pytest.raises(ModelNotFoundError, match="cuda:99"):
        run(tiny(tmp_path, images, "loop.device=cuda:99"), tmp_path / "other", quiet)


@pytest.mark.ci_cases("bad2-True")
@pytest.mark.parametrize(("bad", "stops"), [({1}, False), ({0, 1, 2, 3, 5}, False), ({1, 2, 3, 4, 5}, True)])
def test_single_steps_that_are_not_finite_are_dropped(tmp_path, images, monkeypatch, caplog, bad, stops):
    real = GeneratorStage.losses

    def spoil(stage, turn, batch):
        return {name: loss * (torch.nan if batch.step in bad else 1) for name, loss in real(stage, turn, batch).items()}

    monkeypatch.setattr(GeneratorStage, "losses", spoil)
    recipe = tiny(tmp_path, images, "loop.batch=1", "loop.steps=7", "loop.log_every=7", "loop.checkpoint_every=7")
    if stops:
        with pytest.raises(DivergedError, match="step 6"):
            run(recipe, tmp_path / "run", quiet)
        return
    lines = []
    with caplog.at_level(logging.ERROR):
        assert run(recipe, tmp_path / "run", lines.append) == 7
    assert [int(message.split()[2][:-1]) - 1 for message in caplog.messages] == sorted(bad)
    assert all(weight.isfinite().all() for weight in read_run(tmp_path / "run")["modules"]["generator"].values())
    assert 0 < lines[0]["generator/pixel"] < 1


@pytest.mark.slow
def test_the_machine_stays_awake_for_every_step(tmp_path, images, monkeypatch):
    events = []

    @contextmanager
    def staying_awake(_):
        events.append("awake")
        yield
        events.append("released")

    monkeypatch.setattr("train.loop.staying_awake", staying_awake)
    run(tiny(tmp_path, images, *SHORT, "loop.steps=2"), tmp_path / "run", lambda values: events.append(values["step"]))
    assert events == ["awake", 1, 2, "released"]
