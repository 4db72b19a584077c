"""Make one image better: the OSEDiff generator and everything around one image."""

import os

from image_core.compat.former import OF_0_1_0, keep_module

os.environ.setdefault("THP_MEM_ALLOC_ENABLE", "1")  # torch, imported later, asks Linux for large pages: a tenth faster

keep_module("image_core.tiling", dict.fromkeys(["run_tiled", "even_tile", "starts"], "image_core.device.tiling"))
keep_module(
    "image_core.catalogue",
    {"find_model": "image_core.models.catalogue", "load_upscaler": "image_core.upscalers.load:load_bundle"},
    OF_0_1_0,
)
keep_module(
    "image_core.light_unet",
    dict.fromkeys(["LightUNet", "BLOCK", "SEEN", "mean_and_deviation"], "image_core.unets.light"),
)
keep_module(
    "image_core.small_unet",
    dict.fromkeys(
        [
            "SmallUNetConfig",
            "is_small",
            "Predicted",
            "SmallUNet",
            "TimeEmbedding",
            "wave_embedding",
            "ResidualLayer",
            "DownBlock",
            "UpBlock",
            "MiddleBlock",
            "Transformer",
            "TransformerBlock",
            "Gate",
            "FeedForward",
            "Attention",
            "REQUIRED",
        ],
        "image_core.unets.small",
    ),
)
keep_module("image_core.device.attempts", {"Attempts": "image_core.compat.upscaler"})
keep_module(
    "image_core.drafts",
    {
        "Draft": "image_core.upscaler:Prediction",
        "drafts_of": "image_core.upscalers.tensors:predictions_of",
        **dict.fromkeys(["AnyImage", "AnyValues"], "image_core.images"),
    },
)
