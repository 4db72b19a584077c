"""Tell those who upscale videos with the bundled models about the model `best`."""

from contextlib import suppress

import platformdirs

from cli.printing import has_terminal, say
from image_core.bundle import EMBEDDED
from image_core.models.catalogue import advise_best


def suggest_best_once(model: str) -> None:
    """Print the hint after a user's first video on a terminal. model: the one that ran."""
    if not has_terminal() or not (EMBEDDED / model / "bundle.json").is_file():
        return
    marker = platformdirs.user_state_path("osediff", appauthor=False) / "best-suggested"
    with suppress(OSError):  # it was shown before, or could not be remembered
        marker.parent.mkdir(parents=True, exist_ok=True)
        marker.touch(exist_ok=False)
        say(f"hint: for more detail, which takes longer, {advise_best()}")
