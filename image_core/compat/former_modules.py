"""Keep the import paths of earlier releases working. Nothing is imported before such a path is used."""

import sys
import warnings
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

FORMER_MODULES = {
    "cli.quoting": "osediff_video.quoting",
    "cli.web_ui.units": "cli.units",
    "image_core.backends": "",
    "image_core.backends.kernel": "",
    "image_core.backends.kernel.compact": "image_core.compact.on_kernel",
    "image_core.catalogue": "image_core.models.catalogue image_core.upscalers.load load_upscaler=load_bundle",
    "image_core.device.attempts": "image_core.compat.upscaler",
    "image_core.drafts": (
        "image_core.compat.upscaler image_core.images Draft=Prediction "
        "drafts_of=wrap_results AnyImage=ImageArray AnyValues=Values"
    ),
    "image_core.light_unet": "image_core.unets.light",
    "image_core.models.compact": "image_core.compact.export",
    "image_core.models.load": "image_core.models.load_generator image_core.upscalers.load load_upscaler=load_bundle",
    "image_core.small_unet": (
        "image_core.compat.upscaler SmallUNet=build_small_unet SmallUNetConfig=describe_small_unet"
    ),
    "image_core.tiling": "image_core.device.tiling",
    "image_core.upscaler": "image_core.compat.constructor image_core.upscalers.interface",
    "image_core.upscalers.compact": "image_core.compact.upscaler",
    "image_core.upscalers.direct": "image_core.upscalers.image_network",
    "osediff_video.pipeline": "osediff_video.runner.pipeline",
    "osediff_video.plain_resize": (
        "osediff_video.compat.plain_resize PlainResize=make_plain_resize ViewResize=make_plain_resize"
    ),
    "osediff_video.restorers": "osediff_video.stage Restorer=Stage",
    "osediff_video.temporal": "",
    "osediff_video.temporal.raft": "osediff_video.flow.raft",
    "osediff_video.upscale": "osediff_video.run",
    "train.config": (
        "train.settings.recipe train.settings.data train.settings.loop train.settings.losses train.settings.model"
    ),
    "train.generator_stage": "train.stages.generator",
    "train.prior_stage": "train.stages.prior",
    "train.recipe": "train.settings.read",
}
"""Each former module, and the modules that have its names now. `old=new` stands for a name that has changed too."""

DEPRECATED = {
    "image_core.catalogue": "is of version 0.1.0; see upscale and load_upscaler in osediff_video",
    "osediff_video.upscale": "is of version 0.1.0; see upscale and load_upscaler in osediff_video",
    "osediff_video.restorers": "is of version 0.5.0; use Stage",
}


class FormerModule(ModuleType):
    def __getattr__(self, name: str) -> Any:
        words = FORMER_MODULES[self.__name__].split()
        present = dict(word.split("=") for word in words if "=" in word).get(name, name)
        for home in (import_module(word) for word in words if "=" not in word and not name.startswith("__")):
            if hasattr(home, present):
                if advice := DEPRECATED.get(self.__name__):
                    warnings.warn(f"{self.__name__}.{name} {advice}", DeprecationWarning, stacklevel=2)
                return getattr(home, present)
        raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")


class FormerModuleFinder:
    """Find and load the modules of the table, as `sys.meta_path` expects."""

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        return ModuleSpec(name, self, is_package=True) if name in FORMER_MODULES else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return FormerModule(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        pass


sys.meta_path.append(FormerModuleFinder())
