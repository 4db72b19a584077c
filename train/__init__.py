"""Train the generator: data, losses, networks and the loop."""

from image_core.compat.former import keep_module

keep_module(
    "train.config",
    {
        "NEGATIVE_PROMPT": "train.settings.losses",
        "DataConfig": "train.settings.data",
        "LiteShape": "train.settings.model",
        "LoopConfig": "train.settings.loop",
        "LossConfig": "train.settings.losses",
        "PoolConfig": "train.settings.data",
        "Recipe": "train.settings.recipe",
        "RecipeError": "image_core.errors",
        "Sd21Config": "train.settings.model",
        "StartConfig": "train.settings.model",
        "VsdConfig": "train.settings.losses",
    },
)
keep_module("train.recipe", dict.fromkeys(["build", "load_recipe"], "train.settings.read"))
keep_module("train.generator_stage", dict.fromkeys(["GeneratorStage", "Parts"], "train.stages.generator"))
keep_module("train.prior_stage", {"PriorStage": "train.stages.prior"})
