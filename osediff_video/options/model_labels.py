"""Give each model the one name that people see, whichever of its names a command or a stored job used."""

from pathlib import PurePath

NAMES_BY_LABEL = {
    "Fast": ("fast", "lite-x2-small"),
    "Standard": ("auto", "standard", "auto-crisp", "lite", "lite-x2"),
    "Best": ("best",),
    "Faithful": ("auto-faithful", "lite-faithful", "lite-x2-faithful"),
    "Resize only": ("none",),
    "OSEDiff": ("sd21",),
    "OSEDiff for portraits": ("sd21-face",),
    "AdcSR": ("adcsr",),
    "PiSA-SR": ("pisa-sr",),
    "SeedVR2": ("seedvr2",),
}

LABELS = {name: label for label, names in NAMES_BY_LABEL.items() for name in names}


def label_model(name: str) -> str:
    """Return what a model is called on the screen. A path is called by its last part."""
    return LABELS.get(name.lower()) or PurePath(name).name or name
