"""Plan the demo's four training runs: two for the tiny base, and the recipe `sd21` with and without VSD."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from image_core.errors import CheckpointError, RecipeError
from train.demo.base import TIMESTEPS, store_weights, write_base
from train.demo.drawings import write_drawings
from train.demo.model import MODEL, check_replaceable
from train.losses.shift_tolerant import weights_path
from train.runs import Run
from train.settings.losses import VsdConfig
from train.settings.read import load_recipe
from train.stages.miniature import NEGATIVE_PROMPT

RECIPES = Path(__file__).parent
GENERATOR_TABLES = ("start", "loss", "vsd", "lora", "sd21")

SD21_CHANGES = (
    "name=demo",
    "sd21.tagger=none",  # the caption files hold the tags
    "data.lists=[]",
    "data.holdout=60",
    "data.crop_px=48",
    "data.mixture={blurry=1.0}",  # `heavy` is made for 512 px, and often leaves nothing of a small drawing
    "data.enlarge=bicubic",
    "data.workers=0",
    "lora.rank=8",
    "loss.lpips_network=st-alex",  # its weights come with the extra `train`; VGG's are a download
    "loss.lpips=0.05",
    "loss.lpips_px=32",
    f"vsd.negative_prompt={NEGATIVE_PROMPT}",
    "vsd.weight=0.3",
    "vsd.guidance=2.2",
    "vsd.low=130",
    f"vsd.high={TIMESTEPS}",
    "vsd.critic_learning_rate=4e-3",
    "loop.steps=400",
    "loop.batch=4",
    "loop.learning_rate=3e-3",
    "loop.schedule=linear",
    "loop.warmup_steps=20",
    "loop.precision=float32",
    "loop.device=cpu",
    "loop.checkpoint_every=100",
    "loop.keep=1",
    "loop.log_every=25",
    "loop.validate_every=0",
    "loop.sample_every=0",
)
"""All that the demo changes in the recipe `sd21`, as for --set."""


class DemoRuns(NamedTuple):
    """Hold the runs in training order. The two generators have the same seed, samples and steps."""

    vae: Run
    unet: Run
    without_vsd: Run
    with_vsd: Run

    def update_base(self, finished: Run) -> None:
        """Put what a finished run has trained into the base, where the next runs find it. Raises OutputError."""
        if finished in (self.vae, self.unet):
            store_weights(finished.folder, Path(finished.recipe.sd21.base, finished.folder.name))


def prepare_demo(folder: Path, overrides: tuple[str, ...] = ()) -> DemoRuns:
    """Plan the runs below `folder`, and write their images and an untrained base. Raises RecipeError, OutputError.

    overrides: as for `load_recipe`. Those of `GENERATOR_TABLES` apply to the generators only.
    """
    shared = tuple(override for override in overrides if not override.startswith(GENERATOR_TABLES))
    changes = SD21_CHANGES if has_lpips() else (*SD21_CHANGES, "loss.lpips=0")
    with_vsd = _plan_run(Path("sd21"), folder / "with-vsd", (*changes, *overrides))
    if not with_vsd.recipe.data.holdout:
        raise RecipeError("data.holdout is 0, but the demo compares its models on held-out images")
    runs = DemoRuns(
        vae=_plan_run(RECIPES / "vae.toml", folder / "vae", shared),
        unet=_plan_run(RECIPES / "unet.toml", folder / "unet", shared),
        without_vsd=Run(replace(with_vsd.recipe, vsd=VsdConfig()), folder / "without-vsd"),
        with_vsd=with_vsd,
    )
    check_replaceable(folder / MODEL)
    write_drawings(folder / "drawings")
    write_base(folder / "base")
    return runs


def _plan_run(file: Path, folder: Path, overrides: tuple[str, ...]) -> Run:
    recipe = load_recipe(file, overrides)
    data = replace(recipe.data, folder=recipe.data.folder or str(folder.with_name("drawings")))
    sd21 = replace(recipe.sd21, base=str(folder.with_name("base")))
    return Run(replace(recipe, data=data, sd21=sd21), folder)


def has_lpips() -> bool:
    """Return whether the extra `train` is installed, which brings the weights of an LPIPS."""
    try:
        weights_path("alex")
    except CheckpointError:
        return False
    return True
