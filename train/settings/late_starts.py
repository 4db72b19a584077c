"""Find the parts of a recipe that are scheduled to start after its last step."""

from train.settings.recipe import Recipe


def describe_late_starts(recipe: Recipe) -> list[str]:
    """Return a warning for each loss or schedule that would never start, as happens when a recipe is shortened."""
    starts = [("the perceptual losses", "loss.perceptual_from_step", recipe.loss.perceptual_from_step)]
    if recipe.vsd.weight:
        starts.append(("VSD", "vsd.from_step", recipe.vsd.from_step))
    if recipe.loop.schedule != "constant":
        starts.append(("the learning rate's decay", "loop.decay_from_step", recipe.loop.decay_from_step))
    return [
        f"{part} will never start: {key} is {step}, but loop.steps is {recipe.loop.steps}; lower {key}"
        for part, key, step in starts
        if step >= recipe.loop.steps  # steps count from 0
    ]
