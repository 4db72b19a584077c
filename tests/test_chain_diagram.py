"""The diagram on the architecture page shows the stages of the chain, in their order."""

import re

import pytest

from osediff_video import Stage, UpscaleOptions, VideoOptions, chain, load_upscaler
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.faces import build as faces
from osediff_video.stages.per_scene import PerScene
from tests.support.media_files import write_video
from tests.test_docs import DOCS, blocks, read

SECTION = read(DOCS / "architecture.md").partition("## The chain")[2].partition("\n## ")[0]
DIAGRAM = blocks(SECTION, "text")[0]
DRAWN = re.findall(r"[A-Z]\w+", DIAGRAM)


@pytest.fixture
def name_stages(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512, 1024], size=(32, 32))

    def name(model, options):
        plan = plan_video(Order(source, tmp_path / "out.mkv", 4, options=options))
        stages = chain.list_stages(plan, SceneOverrides((), options, model))
        return [stage.name.replace("LinkedAnchors", "Anchors") for stage in stages]  # a subclass

    return name


def test_the_diagram_and_its_table_name_every_stage():
    stages = {stage for stage in Stage.__subclasses__() if stage.__module__.startswith("osediff_video.stages.")}
    names = sorted(stage.__name__ for stage in stages - {PerScene})
    assert sorted(DRAWN) == names
    first_column = "".join(re.findall(r"^\|(.*?)\|", SECTION, re.MULTILINE))
    assert sorted(re.findall(r"`(\w+)`", first_column)) == names


def test_the_stages_without_brackets_are_the_default_chain(name_stages):
    usual = [name for name in DRAWN if f"[{name}]" not in DIAGRAM]
    assert name_stages(load_upscaler("lite", device="cpu"), VideoOptions()) == usual


@pytest.mark.parametrize(
    ("generative", "temporal", "others"),
    [(False, "pixel", {"LinkFrames", "LatentBlend", "TemporalFilter"}), (True, "latent", {"Carry", "Blend"})],
)
def test_the_diagram_has_the_order_of_the_longest_chains(name_stages, monkeypatch, generative, temporal, others):
    monkeypatch.setattr(faces, "load_models", lambda *_: (None, None))
    model = load_upscaler(
        "lite", UpscaleOptions(strength=0.5, restore_color=1, brightness=1, faces="auto"), device="cpu"
    )
    model.prefilter = load_upscaler("none", UpscaleOptions(scale=1))
    model.generative = generative
    options = VideoOptions(
        temporal=temporal,
        deinterlace="fields",
        dedot=True,
        chroma_shift="1,0",
        deflicker=True,
        despot=True,
        stabilize=True,
        interpolate="2x",
        grain=1,
    )
    assert name_stages(model, options) == [
        name for name in DRAWN if name not in {"Clips", "Resize", "LiveFilter", *others}
    ]
