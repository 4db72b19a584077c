"""Write unfinished training runs of a release: run it in a checkout of that release.

    git worktree add --detach OLD v0.4.0 && cd OLD && python HERE/write_runs.py HERE/0.4.0

Each has done the first step of its recipe, and keeps only its checkpoint. "pool" learnt from a pool of pairs.
"""

import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, "")
from tests.support.train_recipes import tiny, write_images
from train.loop import run

SMALLEST = (
    "lite={widths=[8,8],attention=false,latent_channels=4,encoder_width=4,decoder_width=4,encoder_blocks=1,decoder_blocks=1}",
    "loop.batch=1",
)
RUNS = {
    "plain": SMALLEST,
    "pool": (*SMALLEST, "data.pool={shards=1,pages=1,page_share=0.5,mixture={camera=1.0}}"),
}

if __name__ == "__main__":
    from train.data.pool import make_pool

    out = Path(sys.argv[1]).absolute()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        images = write_images(folder / "images", size=512)
        for kind, settings in RUNS.items():
            recipe = tiny(folder, images, *settings, "loop.steps=1")
            if recipe.data.pool.shards:
                make_pool(recipe.data)
            run(recipe, folder / kind, print)
            (out / kind).mkdir()
            shutil.copy(folder / kind / "step-00000001.pt", out / kind)
