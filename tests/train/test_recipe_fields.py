"""The fields of a recipe take effect: each is tried in a run of two steps on a tiny model."""

import dataclasses
import json
from fractions import Fraction

import pytest

from tests.support.media_files import write_video
from tests.support.train_recipes import tiny, tiny_sd21, write_images
from tests.support.training_runs import learnt, learnt_parts, quiet, same
from train.loop import run
from train.networks.lite import build_generator
from train.settings.model import LiteShape

pytestmark = pytest.mark.integration

VSD = ("start.prior={prior}", "vsd.weight=0.5")
ADVERSARY = ("loss.adversarial=0.2",)

LEARNT = {
    # field: (overrides on both sides, the override that is tried)
    "data.drawn": ((), "data.drawn=1.0"),
    "data.turns": ((), "data.turns=true"),
    "data.tones": ((), "data.tones=true"),
    "data.mixture": ((), "data.mixture={heavy=1.0}"),
    "data.holdout": ((), "data.holdout=3"),
    "data.crop_px": ((), "data.crop_px=48"),
    "data.enlarge": ((), "data.enlarge=random"),
    "data.whole": ((), "data.whole=true"),
    "data.frames": ((), "data.frames=2"),
    "data.codec": (("data.frames=2",), "data.codec=0.0"),
    "data.folder": ((), "data.folder={other}"),
    "data.lists": ((), "data.lists=['{list}']"),
    "data.clips": ((), "data.clips={clips}"),
    "data.clip_share": (("data.clips={clips}",), "data.clip_share=0.0"),
    "loss.pixel": ((), "loss.pixel=mse"),
    "loss.pixel_weight": (("loss.latent=0.5",), "loss.pixel_weight=0.1"),
    "loss.latent": ((), "loss.latent=0.5"),
    "loss.adversarial": ((), "loss.adversarial=0.5"),
    "loss.feature_matching": (ADVERSARY, "loss.feature_matching=0.5"),
    "loss.warp": (("data.frames=2",), "loss.warp=0.5"),
    "loss.grid": ((), "loss.grid=0.5"),
    "loss.beads": ((), "loss.beads=0.5"),
    "loss.stipple": ((), "loss.stipple=5.0"),
    "loss.contours": ((), "loss.contours=5.0"),
    "loss.balance": (("loss.latent=0.5", *VSD), "loss.balance=true"),
    "vsd.weight": (("start.prior={prior}",), "vsd.weight=0.5"),
    "vsd.guidance": (VSD, "vsd.guidance=1.0"),
    "vsd.low": (VSD, "vsd.low=900"),
    "vsd.high": (VSD, "vsd.high=60"),
    "vsd.critic": (VSD, "vsd.critic=mid"),
    "vsd.critic_learning_rate": (VSD, "vsd.critic_learning_rate=1e-2"),
    "vsd.from_step": (VSD, "vsd.from_step=1"),
    "loop.steps": ((), "loop.steps=3"),
    "loop.batch": ((), "loop.batch=1"),
    "loop.accumulate": ((), "loop.accumulate=2"),
    "loop.learning_rate": ((), "loop.learning_rate=1e-4"),
    "loop.schedule": ((), "loop.schedule=cosine"),
    "loop.warmup_steps": ((), "loop.warmup_steps=2"),
    "loop.decay_from_step": (("loop.schedule=linear",), "loop.decay_from_step=1"),
    "loop.weight_decay": ((), "loop.weight_decay=0.5"),
    "loop.clip_norm": ((), "loop.clip_norm=1e-6"),
    "loop.ema": ((), "loop.ema=0.9"),
    "loop.precision": ((), "loop.precision=bf16"),
    "loop.seed": ((), "loop.seed=1"),
    "loop.optimizer": ((), "loop.optimizer=muon"),
}  # fmt: skip


@pytest.fixture(scope="module")
def places(tmp_path_factory):
    """What overrides name: other images, a list, clips and a prior."""
    folder = tmp_path_factory.mktemp("fields")
    images = write_images(folder / "images")
    other = write_images(folder / "other", size=128)
    (folder / "list.txt").write_text(str(other / "0.png"))
    (folder / "clips").mkdir()
    write_video(folder / "clips" / "a.mkv", [40 * n for n in range(6)], size=(96, 96), time_base=Fraction(1, 1000))
    run(tiny(folder, images, "stage=prior", "loop.steps=1"), folder / "prior", quiet)
    names = {"other": other, "list": folder / "list.txt", "clips": folder / "clips", "prior": folder / "prior"}
    return folder, images, {name: path.as_posix() for name, path in names.items()}


@pytest.fixture(scope="module")
def learn(places):
    """Return what a run of two steps learns, each once; nothing is written, which would take longer than to learn."""
    folder, images, names = places
    known = {}

    def learn(*overrides):
        if overrides not in known:
            words = [word if "={" in word and "=1.0}" in word else word.format(**names) for word in overrides]
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr("train.loop.save_checkpoint", lambda content, *_: known.update({overrides: content}))
                patch.setattr("train.device.computes_bf16", lambda _: True)
                run(tiny(folder, images, "loop.steps=2", *words), folder / "unwritten", quiet)
            known[overrides] = learnt_parts(known[overrides])
        return known[overrides]

    return learn


@pytest.mark.ci_cases("loss.adversarial", "loss.grid", "loss.contours")
@pytest.mark.parametrize("field", LEARNT)
def test_the_field_decides_what_is_learnt(field, learn):
    both, tried = LEARNT[field]
    assert tried.startswith(field + "=") and not same(learn(*both), learn(*both, tried))


@pytest.mark.parametrize("field", [field.name for field in dataclasses.fields(LiteShape)])
def test_the_field_decides_the_shape(field):
    small = LiteShape(8, 8, 1, 8, 1, (16, 32), 8)
    others = {"widths": (16, 48), "timestep": 100, "encoder_blocks": 2, "decoder_blocks": 2, "attention": False}
    other = (others | {"skip_px": 2}).get(field, 16)
    one, two = (build_generator(shape) for shape in (small, dataclasses.replace(small, **{field: other})))
    if field == "timestep":
        assert (one.timestep, two.timestep) == (280, 100)
    else:
        shapes = [{name: value.shape for name, value in model.state_dict().items()} for model in (one, two)]
        assert shapes[0] != shapes[1]


@pytest.mark.slow
def test_a_short_run_reports_its_steps_and_its_last_loss(places):
    folder, images, _ = places
    reports = []
    activities = []
    recipe = tiny(folder, images, "loop.steps=2", "loop.log_every=50")
    run(recipe, folder / "short", reports.append, activity=activities.append)
    assert [report["step"] for report in reports if "generator/pixel" in report] == [2]
    assert {"step 1 of 2", "step 2 of 2"} <= set(activities)


@pytest.mark.slow
def test_what_is_written_and_when(places):
    folder, images, _ = places
    changes = ("loop.steps=6", "loop.checkpoint_every=1", "loop.keep=3", "loop.log_every=3")
    target = folder / "written"
    run(tiny(folder, images, *changes, "loop.sample_every=6", "loop.validate_every=3"), target, quiet)
    assert sorted(path.name for path in target.glob("step-*.pt")) == [f"step-{n:08}.pt" for n in (4, 5, 6)]
    lines = [json.loads(line) for line in (target / "log.jsonl").read_text().splitlines()]
    for name in ("generator/pixel", "held_out/psnr"):
        assert [line["step"] for line in lines if name in line] == [3, 6]
    assert sum(path.stat().st_size for path in target.rglob("events*")) > 3 * 96 * 96  # the sample images


@pytest.mark.slow
def test_draws_from_the_posterior_are_learnt_from_unless_switched_off(places, tiny_base):
    folder, images, _ = places
    states = []
    for draw in ("true", "false"):
        recipe = tiny_sd21(tiny_base, images, folder, f"sd21.draw_latent={draw}", "loop.steps=1", "vsd.weight=0")
        run(recipe, folder / f"sd21-{draw}", quiet)
        states.append(learnt(folder / f"sd21-{draw}"))
    assert not same(*states)
