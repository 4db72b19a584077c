"""Keep the package `page` of releases up to 0.6.0 importable. It is now `cli.web_ui`."""

from pathlib import Path

from PIL import Image

from cli.web_ui.labels import CHOICES
from image_core.compat.former_modules import FORMER_MODULES

__path__: list[str] = []  # makes this file a package, so Python asks the importer of former modules for its submodules

MODULES = """
actions disabled facts folders form geometry models queue request routes serve shortcut units uploads views wording work
"""
FORMER_MODULES.update({f"page.{name}": f"cli.web_ui.{name}" for name in MODULES.split()})

FORMER_MODULES["page.models"] += " cli.web_ui.model_rows"

# These also had the names below.
FORMER_MODULES["page.facts"] += " page"
FORMER_MODULES["page.form"] += " page"
FORMER_MODULES["page.views"] += " page"

RESIZE_ONLY = ("Resize only (none)", "none")
SIZES = CHOICES["size"]
CODECS = CHOICES["codec"]
CHOICE_LABELS = {name: CHOICES[name] for name in ("deinterlace", "aspect", "interpolate", "color_fix")}


def size_of_image(path: Path) -> tuple[int, int]:
    """Return the width and height of an image file."""
    with Image.open(path) as image:
        return image.size
