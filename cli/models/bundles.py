"""Define `models import`, `models mix` and `models export`, which convert local weights."""

from pathlib import Path

import click

from cli.help import OUTPUT, command, option
from cli.jobs.sources import in_folder
from cli.models.options import BUNDLE, HERE, PARTS, bundle_options
from cli.printing import say
from osediff_video.options.quoting import quote_argument


@command("import")
@click.argument("file", required=False, metavar="[BUNDLE]")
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
    "halfDecoder.ckpt; for SeedVR2, once for each of its files.",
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
    """Make a bundle from local weights of OSEDiff, PiSA-SR, AdcSR or SeedVR2, which are recognized by their content.

    The base is the Stable Diffusion 1.x or 2.x that the weights were trained on: 2.1-base for the published ones.
    AdcSR and SeedVR2 need none.

    With BUNDLE, a folder that `finetune` or `train` has written, install a copy of it under the folder's name.
    """
    if file and Path(file).is_dir():
        if any((base, weights, vae, tokenizer, tagger, dape, tiny_decoder, half, merge, prompts)):
            raise click.UsageError(f"{file} is copied as it is; of the options, only --output applies")
        import_bundle(Path(file), output)
        return
    if file and not Path(file).exists() and not Path(file).suffix:
        raise click.UsageError(f"{file}: no such folder")
    if file:
        raise click.UsageError(f"a model in one file needs no import: name it where you use it, --model {file}")
    if not weights:
        raise click.UsageError("expected both --base and --weights; only --weights for AdcSR, SeedVR2 or a pulled base")

    from image_core.device.installation import require_torch

    require_torch("models import")

    from image_core.models.catalogue import models_folder
    from image_core.models.download.pull import find_base
    from image_core.models.importers.base_formats import check_base_folder
    from image_core.models.importers.detect import choose_name, import_files, recognize_files

    if base:
        check_base_folder(base)
    files = recognize_files(weights)
    target = output or models_folder() / choose_name(files)
    base = base or find_base(files.name, say)
    extras = {"vae": vae, "tokenizer": tokenizer, "tagger": tagger, "dape": dape, "tiny_decoder": tiny_decoder}
    bundle = import_files(files, base, extras, target, merge=merge, prompts=prompts, half=half)
    say(f"{bundle.path}: ready, use it with --model {quote_argument(str(output or target.name))}")


def import_bundle(folder: Path, output: Path | None) -> None:
    from image_core.models.catalogue import install_bundle

    path = install_bundle(folder, output).path
    say(f"{path}: ready, use it with --model {quote_argument(str(output or path.name))}")


@command()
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
