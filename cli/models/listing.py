"""Define `models list` and `models show`."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from pathlib import Path

import click

from cli.help import command
from cli.model_speeds import describe_time
from cli.printing import say, write

CHOICES = {
    "fast": ({2: "lite-x2-small"}, "Long videos; smoother. It runs lite-x2-small."),
    "standard": ({2: "lite-x2", 4: "lite"}, "The default: lite-x2 or lite; on a GPU, sd21 once installed."),
    "best": ({2: "best", 4: "best"}, "The best on a CPU, 10 MB; then the default for images."),
    "sd21": ({}, "OSEDiff itself; for a GPU, 2.6 GB. Untested with its real weights."),
}
"""The model that runs at each factor, and a description."""


@command("list")
def list_models() -> None:
    """Show what each model is for, its scale, size, time and licence: the usual choices first."""
    from image_core.device.installation import is_small, pip_install
    from image_core.models.catalogue import models_folder
    from image_core.models.download import faces
    from image_core.models.published import KNOWN
    from osediff_video.workflow.models.listing import list_models as listed

    write_choices()
    infos = listed()
    for installed, title in ((True, "Installed"), (False, "To download with osediff-video models pull NAME")):
        write(title)
        for model in (one for one in infos if one.installed == installed):
            if model.name in KNOWN and not installed:  # these come last, in gigabytes
                continue
            if model.damage:
                write(f"{model.name}: damaged. {model.damage}")
                continue
            time = describe_time(model.name, model.scale, model.speed)
            terms = f"{model.licence}{'; needs torch' if model.unavailable else ''}"
            write(f"{model.name + ':':19} x{model.scale:<2g} {model.bytes / 1e6:6.1f} MB  {time:>8}  {terms}")
            write(f"    {model.description}")
        if faces.is_installed() == installed:
            terms = f"{faces.CARD['licence']}{'; needs torch' if is_small() else ''}"
            write(f"{faces.NAME + ':':19} {faces.CARD['download']}. {terms}")
            write(f"    {faces.CARD['summary']}")
        click.echo("\n" * installed, nl=False)
    for model in infos:
        if model.name in KNOWN and not model.installed:
            terms = f"{model.licence}{'; needs torch' if model.unavailable else ''}"
            write(f"{model.name + ':':19} {KNOWN[model.name].describe_size()}. {terms}")
            write(f"    {model.description}")
    say(f"Models are kept in {models_folder()}")
    if is_small():
        say(f"This installation has no torch. To add it, run {pip_install('.')} in a copy of the repository.")


def write_choices() -> None:
    """Write a row for each of the README's choices, unless a model of the user's has taken its name."""
    from image_core.models.catalogue import TIERS, resolve_tier

    write("The usual choices, with the time for one minute of 320x240 video on one CPU core")
    for name, (models, description) in CHOICES.items():
        if name not in TIERS or resolve_tier(name) != name:
            times = ", ".join(f"x{scale} {describe_time(model, scale)}" for scale, model in models.items())
            write(f"  {name:9} {times:23} {description}")
    click.echo()


@command()
@click.argument("name")
def show(name: str) -> None:
    """Show the model card of NAME: data, recipe, measurements, limits."""
    from image_core.models.catalogue import find_model, needs_torch, usable_names
    from image_core.models.download import faces
    from image_core.models.published import KNOWN
    from image_core.networks.community.catalogue import entries

    if faces.is_named(name):
        for line in _lines(faces.CARD | {"installed": "yes" if faces.is_installed() else "no"}, ""):
            write(line)
        return
    if name not in usable_names() and not Path(name).exists() and (known := KNOWN.get(name)):
        about = {"name": name, **known.card, "licence": known.licence, "download": known.describe_size()}
        memory = f"{known.vram_gb:g} GB of GPU memory, {known.ram_gb:g} GB of RAM"
        about["needs"] = f"torch, {memory}, {known.disk_bytes / 1e9:.1f} GB of disk space"
        about["tested"] = "with seeded weights only, not with the published ones"
        for line in _lines(about | {"installed": "no"}, ""):
            write(line)
        return
    if name not in usable_names() and (entry := entries().get(name)):
        for line in _lines(
            asdict(entry) | {"licence": entry.terms, "grain": "auto" if entry.grain else None, "installed": "no"}, ""
        ):
            write(line)
        return
    bundle = find_model(name)
    config = bundle.config
    facts: dict[str, object] = {"name": config.name, "licence": config.licence, "kind": config.kind}
    controls = find_model(config.prefilter).config.controls if config.prefilter else config.controls
    stated = {"networks": config.networks, "controls": controls, "partner up to x3": config.partner}
    stated |= {"setting of": config.setting_of, "prefilter": config.prefilter, "grain": "auto" * config.grain}
    facts |= {key: value for key, value in stated.items() if value}
    if config.defaults:
        facts["in place of auto"] = " ".join(f"--{name} {value:g}" for name, value in config.defaults.items())
    facts |= {
        "precision": config.precision,
        "needs PyTorch": "yes" if needs_torch(bundle) else "not on a CPU",
    }
    if config.timestep:
        facts |= {"timestep": config.timestep}
    if bundle.tiny_decoder:
        facts["decoder"] = f"the AutoencoderTiny in {bundle.tiny_decoder}"
    facts |= config.card
    if "held_out" in facts:  # of `finetune`, whose recipe and scores would bury its verdict
        facts = {"verdict": facts.pop("measured", None), **facts}
        facts |= dict.fromkeys(("recipe", "held_out"), f"see {bundle.path / 'bundle.json'}")
    for line in _lines(facts, ""):
        write(line)


def _lines(facts: Mapping[str, object], indent: str) -> Iterator[str]:
    for name, value in facts.items():
        if isinstance(value, dict):
            yield f"{indent}{name}:"
            yield from _lines(value, indent + "  ")
        elif isinstance(value, list | tuple):
            yield f"{indent}{name}: {', '.join(map(str, value))}"
        elif value is not None:
            yield f"{indent}{name}: {value}"
