"""Cut a restoration network down to a smaller shape, as the start of its distillation."""

from dataclasses import asdict

import torch
from torch import Tensor

from image_core.errors import RecipeError
from image_core.networks.compact.shape import CompactShape
from image_core.networks.compact.weights import CompactWeights


def prune_network(large: CompactWeights, shape: CompactShape) -> CompactWeights:
    """Keep the first layers of each part, and the most used channels. Raises RecipeError for a larger shape."""
    if any(size > getattr(large.shape, name) for name, size in asdict(shape).items()):
        raise RecipeError(f"[compact] is larger than the network that it is distilled from, {large.shape}")
    old = {key: torch.tensor(value) for key, value in large.arrays.items()}
    parts = group_layers(large.shape)
    fine = find_most_read([old[f"{name}.weight"] for name in parts["before"] + parts["after"] + parts["last"]])
    coarse = find_most_read([old[f"{name}.weight"] for name in parts["coarse"] + parts["up"]])
    fine = fine[: shape.width]
    coarse = coarse[: shape.coarse_width]
    unshuffled = (4 * fine[:, None] + torch.arange(4)).flatten()
    features = torch.arange(shape.features)
    outputs_and_inputs = {
        "first": (fine, features),
        "before": (fine, fine),
        "down": (coarse, unshuffled),
        "coarse": (coarse, coarse),
        "up": (unshuffled, coarse),
        "after": (fine, fine),
        "last": (features, fine),
    }
    shifted = large.shape.shifted
    old_shifts = dict(zip(shifted, old["controls.shifts.weight"].split(list(shifted.values())), strict=True))
    new = {key: value for key, value in old.items() if key.startswith("controls.hidden")}
    shifts = []
    for part, names in group_layers(shape).items():
        outputs, inputs = outputs_and_inputs[part]
        for name, source in zip(names, parts[part], strict=False):
            new[f"{name}.weight"] = old[f"{source}.weight"][outputs][:, inputs]
            new[f"{name}.bias"] = old[f"{source}.bias"][outputs]
            if source in shifted:
                shifts.append(old_shifts[source][outputs])
    new["controls.shifts.weight"] = torch.cat(shifts)
    return CompactWeights(shape, {key: value.numpy() for key, value in new.items()})


def group_layers(shape: CompactShape) -> dict[str, list[str]]:
    """Return the names of the convolutions by their part of the U-Net, in the order of use."""
    first, *inner, last = shape.weights
    fine = [name for name in shape.shifted if ".layers." not in name]
    return {
        "first": [first],
        "before": fine[: shape.layers // 2],
        "down": [name for name in inner if name.endswith("down")],
        "coarse": [name for name in inner if ".layers." in name],
        "up": [name for name in inner if name.endswith("up")],
        "after": fine[shape.layers // 2 :],
        "last": [last],
    }


def find_most_read(weights: list[Tensor]) -> Tensor:
    """Return the input channels of convolutions, sorted by their share of each one's squared weights."""
    if not weights:
        return torch.arange(0)
    shares = [weight.square().sum((0, 2, 3)) / weight.square().sum() for weight in weights]
    return torch.stack(shares).sum(0).argsort(descending=True, stable=True)
