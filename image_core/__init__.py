"""Make one image better: the OSEDiff generator and everything around one image."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from image_core.pipeline import OSEDiffPipeline as OSEDiffPipeline


def __getattr__(name: str) -> Any:
    """Import the pipeline, and with it torch, only when it is asked for."""
    if name != "OSEDiffPipeline":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from image_core.device.installation import require_torch

    require_torch(name)
    from image_core.pipeline import OSEDiffPipeline

    return OSEDiffPipeline
