"""Define `models pull` and `models remove`."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click
from humanize import naturalsize

from cli.help import command, option
from cli.models.options import BUNDLE, PARTS, bundle_options
from cli.models.verifying import check_pulled_model
from cli.printing import has_terminal, printable, say
from image_core.errors import ModelNotFoundError

if TYPE_CHECKING:
    from image_core.bundle import Bundle
    from image_core.networks.community.catalogue import Entry


@command()
@click.argument("name")
@option(PARTS, "--tagger", is_flag=True, help="Add RAM and DAPE, which tag images, to a new or installed sd21.")
@option(PARTS, "--offline", is_flag=True, help="Use only files that were downloaded before.")
@bundle_options
def pull(name: str, tagger: bool, offline: bool, output: Path | None, merge: bool, prompts: tuple[str, ...]) -> None:
    """Download the model NAME: from its author's address, or from the Hugging Face Hub and its mirrors.

    The licence is shown first, and every file is checked against its hash. Interrupted at any time, the same command
    resumes; an installed model is only checked. HF_HUB_OFFLINE, HF_ENDPOINT and HF_TOKEN are honoured.
    An upscaler is then tested as by `models verify --run`, unless it is large and there is no GPU. A failed test is a
    warning: the model stays installed, and the exit code is 0.
    The name raft downloads the weights of `--flow raft`, lpips those of LPIPS in `eval`, and vgg16 those of LPIPS in
    training.
    """
    from huggingface_hub.utils import disable_progress_bars

    from image_core.device.installation import require_torch
    from image_core.models.catalogue import EMBEDDED, TIERS, models_folder
    from image_core.models.download import alexnet, faces, raft, vgg16
    from image_core.models.download.pull import pull as pull_model
    from image_core.models.published import KNOWN
    from image_core.networks.community.catalogue import entries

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
    if name in (alexnet.NAME, faces.NAME, raft.NAME, vgg16.NAME) and (tagger or merge or prompts or output):
        raise click.UsageError(f"--tagger, --merge, --prompt and --output are for upscalers; leave them out for {name}")
    if (entry and entry.needs_torch) or name in (*KNOWN, alexnet.NAME, faces.NAME, raft.NAME):
        require_torch(f"the model {name}")
    try:
        if name == faces.NAME:
            say(f"{faces.pull_files(offline, say)}: ready, use it with --faces")
            return
        if name == raft.NAME:
            say(f"{raft.pull_raft(offline, say)}: ready, use it with --flow raft")
            return
        if name == alexnet.NAME:
            say(f"{alexnet.pull_alexnet(offline, say)}: ready; eval finds it for lpips and tlp")
            return
        if name == vgg16.NAME:
            say(f"{vgg16.pull_vgg16(offline, say)}: ready; training finds it for the loss LPIPS")
            return
        if entry:
            bundle = pull_entry(entry, target, offline)
        else:
            bundle = pull_model(name, target, tagger=tagger, merge=merge, prompts=prompts, offline=offline, report=say)
    except KeyboardInterrupt:
        say("stopped; downloaded files are kept. Run the same command again to resume.")
        raise SystemExit(1) from None
    say(f"{bundle.path}: ready, use it with --model {bundle.path if output else name}")
    check_pulled_model(str(bundle.path) if output else target.name)


def pull_entry(entry: "Entry", target: Path, offline: bool) -> "Bundle":
    say(f"{entry.title} by {entry.author}, {entry.page}")
    say(f"licence: {entry.terms}")
    from image_core.models.download.community import install

    for file in () if offline or target.exists() else entry.files.values():
        say(f"downloading {naturalsize(file.download_bytes)} from {file.url}")
    with click.progressbar(length=entry.download_bytes, file=sys.stderr, hidden=not has_terminal()) as bar:
        return install(entry, target, offline, lambda done, _: bar.update(done - bar.pos))


@command()
@click.argument("name")
@option(BUNDLE, "--yes", is_flag=True, help="Do not ask first.")
def remove(name: str, yes: bool) -> None:
    """Delete the model NAME, which you pulled or imported, from this machine."""
    from image_core.models.catalogue import models_folder, remove_model
    from image_core.models.download.removal import list_pulled_files, remove_pulled_files

    files = list_pulled_files(name)
    folder = files[0].parent if files else models_folder() / name
    if not yes:
        click.confirm(f"Delete {printable(str(folder))}?", abort=True, err=True)
    say(f"{remove_pulled_files(name) if files else remove_model(name)}: removed")
