"""Define the commands `osediff-video models ...`."""

import sys
from collections.abc import Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.help import OUTPUT, Group, command, option, together
from cli.jobs.sources import in_folder
from cli.printing import has_terminal, printable, say, write
from image_core.errors import ModelNotFoundError

if TYPE_CHECKING:
    from image_core.bundle import Bundle
    from image_core.community.catalogue import Entry

HERE = click.Path(path_type=Path)
FORMER = {"--out": "--output"}
"""Options of 0.1.0."""
BUNDLE, PARTS = "Bundle", "Parts"

bundle_options = together([
    option(OUTPUT, "-o", "--output", type=HERE, help="Bundle to write.  [default: in the folder of your models]"),
    option(BUNDLE, "--merge", is_flag=True, help="Fold LoRA into the weights: one file less, no adapters left."),
    option(
        BUNDLE, "--prompt", "prompts", multiple=True, help="Prompt whose embedding is stored as well; repeatable.",
    ),
])  # fmt: skip


@command("list")
def list_models() -> None:
    """Show what each model is for, its scale, size, speed and licence: those installed, then those to download."""
    from image_core.device.installation import is_small, pip_install
    from image_core.models import faces
    from image_core.models.catalogue import models_folder
    from image_core.models.published import KNOWN
    from osediff_video.workflow.models import list_models as listed

    infos = listed()
    for installed, title in ((True, "Installed"), (False, "To download with osediff-video models pull NAME")):
        write(title)
        for model in (one for one in infos if one.installed == installed):
            if model.damage:
                write(f"{model.name}: damaged. {model.damage}")
                continue
            speed = "" if model.speed is None else f"speed {model.speed:g}"
            terms = f"{model.licence}{'; needs torch' if model.unavailable else ''}"
            write(f"{model.name + ':':19} x{model.scale:<2g} {model.bytes / 1e6:6.1f} MB  {speed:11}  {terms}")
            write(f"    {model.description}")
        if faces.is_installed() == installed:
            terms = f"{faces.CARD['licence']}{'; needs torch' if is_small() else ''}"
            write(f"{faces.NAME + ':':19} {faces.CARD['download']}. {terms}")
            write(f"    {faces.CARD['summary']}")
        click.echo("\n" * installed, nl=False)
    for name, known in KNOWN.items():
        if name not in (model.name for model in infos):
            terms = f"{known.licence}{'; needs torch' if is_small() else ''}"
            write(f"{name + ':':19} {known.describe_size()}. {terms}")
            write(f"    {known.summary}")
    say("Speed is the frame rate on a CPU relative to realesr-general; ours are slower where they remove damage.")
    say(f"Models are kept in {models_folder()}")
    if is_small():
        say(f"This installation has no torch. To add it, run {pip_install('.')} in a copy of the repository.")


@command()
@click.argument("name")
def show(name: str) -> None:
    """Show the model card of NAME: data, recipe, measurements, limits."""
    from image_core.community.catalogue import entries
    from image_core.models import faces
    from image_core.models.catalogue import find_model, needs_torch, usable_names
    from image_core.models.published import KNOWN

    if faces.is_named(name):
        for line in _lines(faces.CARD | {"installed": "yes" if faces.is_installed() else "no"}, ""):
            write(line)
        return
    if name not in usable_names() and not Path(name).exists() and (known := KNOWN.get(name)):
        about = {"name": name, **known.card, "licence": known.licence, "download": known.describe_size()}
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
    for line in _lines(facts | config.card, ""):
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


@command(former=FORMER)
@click.argument("name")
@option(PARTS, "--tagger", is_flag=True, help="Add RAM and DAPE, which tag images, to a new or installed sd21.")
@option(PARTS, "--offline", is_flag=True, help="Use only files that were downloaded before.")
@bundle_options
def pull(name: str, tagger: bool, offline: bool, output: Path | None, merge: bool, prompts: tuple[str, ...]) -> None:
    """Download the model NAME: from its author's address, or from the Hugging Face Hub and its mirrors.

    The licence is shown first, and every file is checked against its hash. Interrupted at any time, the same command
    resumes; an installed model is only checked. HF_HUB_OFFLINE, HF_ENDPOINT and HF_TOKEN are honoured.
    """
    from huggingface_hub.utils import disable_progress_bars

    from image_core.community.catalogue import entries
    from image_core.device.installation import require_torch
    from image_core.models import faces
    from image_core.models.catalogue import EMBEDDED, TIERS, models_folder
    from image_core.models.downloads import pull as pull_model
    from image_core.models.published import KNOWN

    if not has_terminal():
        disable_progress_bars()
    name = name.lower()
    if name in TIERS or any(name == folder.name for folder in EMBEDDED.iterdir()):
        raise ModelNotFoundError(f"{name} is bundled and needs no download; use it with --model {name}")
    if (entry := entries().get(name)) and not output:
        entry = entries()[entry.installed_as]
    target = output or models_folder() / (entry.name if entry else name)
    if entry and (tagger or merge or prompts):
        raise click.UsageError(f"--tagger, --merge and --prompt are for sd21; leave them out for {name}")
    if name == faces.NAME and (tagger or merge or prompts or output):
        raise click.UsageError(f"--tagger, --merge, --prompt and --output are for upscalers; leave them out for {name}")
    if (entry and entry.needs_torch) or name in (*KNOWN, faces.NAME):
        require_torch(f"the model {name}")
    try:
        if name == faces.NAME:
            say(f"{faces.pull_files(offline, say)}: ready, use it with --faces")
            return
        if entry:
            bundle = pull_entry(entry, target, offline)
        else:
            bundle = pull_model(name, target, tagger=tagger, merge=merge, prompts=prompts, offline=offline, report=say)
    except KeyboardInterrupt:
        say("stopped; downloaded files are kept. Run the same command again to resume.")
        raise SystemExit(1) from None
    say(f"{bundle.path}: ready, use it with --model {bundle.path if output else name}")


def pull_entry(entry: "Entry", target: Path, offline: bool) -> "Bundle":
    say(f"{entry.title} by {entry.author}, {entry.page}")
    say(f"licence: {entry.terms}")
    from image_core.community.install import install

    for file in () if offline or target.exists() else entry.files.values():
        say(f"downloading {file.download_bytes / 1e6:.1f} MB from {file.url}")
    with click.progressbar(length=entry.download_bytes, file=sys.stderr, hidden=not has_terminal()) as bar:
        return install(entry, target, offline, lambda done, _: bar.update(done - bar.pos))


@command("import", former=FORMER)
@click.argument("file", required=False, metavar="")
@option(
    PARTS,
    "--base",
    type=HERE,
    help="Stable Diffusion base model: diffusers folder or single file.  [default: 2.1-base, if it is here]",
)
@option(
    PARTS,
    "--weights",
    type=HERE,
    multiple=True,
    help="The published osediff.pkl, osediff_face.pkl or pisa_sr.pkl; for AdcSR, twice: net_params_200.pkl and "
    "halfDecoder.ckpt.",
)
@option(PARTS, "--vae", type=HERE, help="Another autoencoder: a folder or file.  [default: the base's]")
@option(PARTS, "--tokenizer", type=HERE, help="Folder of the tokenizer, which a base in a single file lacks.")
@option(
    PARTS,
    "--tagger",
    type=HERE,
    help="Weights of RAM, ram_swin_large_14m.pth, in a folder with ram_tag_list.txt and ram_tag_list_threshold.txt.",
)
@option(PARTS, "--dape", type=HERE, help="Weights of DAPE, DAPE.pth, which fit the tagger to degraded images.")
@option(PARTS, "--tiny-decoder", type=HERE, help="Folder of an AutoencoderTiny (such as TAESD) to decode with.")
@option(PARTS, "--half", is_flag=True, help="Store half precision: half the size.")
@bundle_options
def import_model(
    file: str | None,
    base: Path | None,
    weights: tuple[Path, ...],
    vae: Path | None,
    tokenizer: Path | None,
    tagger: Path | None,
    dape: Path | None,
    tiny_decoder: Path | None,
    half: bool,
    output: Path | None,
    merge: bool,
    prompts: tuple[str, ...],
) -> None:
    """Make a bundle from local weights of OSEDiff, PiSA-SR or AdcSR, which are recognized by their content.

    The base is the Stable Diffusion 1.x or 2.x that the weights were trained on: 2.1-base for the published ones.
    AdcSR needs none.
    """
    if file:
        raise click.UsageError(f"a model in one file needs no import: name it where you use it, --model {file}")
    if not weights:
        raise click.UsageError("expected both --base and --weights; only --weights for AdcSR or a pulled base")

    from image_core.device.installation import require_torch

    require_torch("models import")

    from image_core.models.base_formats import check_base_folder
    from image_core.models.catalogue import models_folder
    from image_core.models.downloads import find_base
    from image_core.models.importing import import_files, recognize_files

    if base:
        check_base_folder(base)
    files = recognize_files(weights)
    target = output or models_folder() / files.name
    base = base or find_base(files.name, say)
    extras = {"vae": vae, "tokenizer": tokenizer, "tagger": tagger, "dape": dape, "tiny_decoder": tiny_decoder}
    bundle = import_files(files, base, extras, target, merge=merge, prompts=prompts, half=half)
    say(f"{bundle.path}: ready, use it with --model {bundle.path if output else target.name}")


@command(former=FORMER)
@click.argument("first")
@click.argument("second")
@option(
    BUNDLE,
    "--share",
    type=float,
    default=0.5,
    show_default=True,
    help="Weight of SECOND, from 0 (FIRST) to 1 (SECOND).",
)
@option(BUNDLE, "--card", type=HERE, help="JSON file to add to the model card: summary, measured, limits.")
@option(OUTPUT, "-o", "--output", type=HERE, required=True, help="Bundle to write.")
def mix(first: str, second: str, share: float, card: Path | None, output: Path) -> None:
    """Interpolate the weights of FIRST and SECOND, two models of one architecture, such as lite and lite-faithful."""
    from image_core.bundle import read_card
    from image_core.models.catalogue import NO_MODEL, find_model
    from image_core.models.mixing import mix_models

    models = find_model(first), find_model(second)
    if NO_MODEL in models:
        raise click.UsageError("none has no weights to mix; --strength weakens a model")
    try:
        bundle = mix_models(*models, share, output, read_card(card) if card else None)
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    say(f"{bundle.path}: ready, use it with --model {bundle.path}")


@command()
@click.argument("name")
@option(OUTPUT, "-o", "--output", type=HERE, required=True, help="File to write, such as lite.onnx.")
def export(name: str, output: Path) -> None:
    """Write the model NAME, lite or one like it, as ONNX: for VapourSynth, mpv, chaiNNer and browsers.

    The file upscales at the model's native scale, and is checked against the model first.
    """
    from image_core.models.catalogue import find_model
    from image_core.models.onnx_file import export as export_model

    bundle = find_model(name)
    output = in_folder(output, Path(f"{bundle.config.name}.onnx"))
    export_model(bundle, output)
    say(f"{output}: gives the images of {name}; RGB from 0 to 1 in, four times as large out")


@command()
@click.argument("name")
@option(BUNDLE, "--yes", is_flag=True, help="Do not ask first.")
def remove(name: str, yes: bool) -> None:
    """Delete the model NAME, which you pulled or imported, from this machine."""
    from image_core.models import faces
    from image_core.models.catalogue import models_folder, remove_model

    folder = faces.get_folder() if faces.is_named(name) else models_folder() / name
    if not yes:
        click.confirm(f"Delete {printable(str(folder))}?", abort=True, err=True)
    say(f"{faces.remove_files() if faces.is_named(name) else remove_model(name)}: removed")


@command()
@click.argument("names", nargs=-1, metavar="[NAME]...")
def verify(names: tuple[str, ...]) -> None:
    """Compare every file of the models NAME, or of all that are here, with the hashes in their bundles."""
    from image_core.bundle import verify_bundle
    from image_core.errors import OseDiffError
    from image_core.models import faces
    from image_core.models.catalogue import find_model, installed

    damaged = 0
    present = [*installed(), faces.NAME] if faces.is_installed() else installed()
    for name in names or present:
        try:
            if faces.is_named(name):
                say(f"{faces.verify_files()}: both files match their hashes")
                continue
            bundle = find_model(name)
            verify_bundle(bundle)
        except OseDiffError as error:
            say(f"Error: {error}")
            damaged += 1
        else:
            if not bundle.kind.is_folder:
                say(f"{name}: readable; a file from elsewhere brings no hash to compare it with")
                continue
            say(f"{bundle.path}: all {len(bundle.config.files)} files match their hashes")
    raise SystemExit(1 if damaged else 0)


@click.group(cls=Group)
def models() -> None:
    """List, show, pull, import, mix, export, verify and remove models."""


for subcommand in (list_models, show, pull, import_model, mix, export, verify, remove):
    models.add_command(subcommand)
