"""Write the results of a finished demo: the model, the figures, the videos, and the page that shows them."""

import json
from collections.abc import Iterator
from pathlib import Path

from PIL import Image

from image_core.errors import OutputError
from image_core.storage.files import replacing, write_whole
from train.data.material import held_out_samples
from train.demo.drawings import TAGS
from train.demo.figures import Curve, draw_charts, draw_sheet
from train.demo.model import WEIGHTS, export_model
from train.demo.page import Table, format_table, render_page
from train.demo.runs import DemoRuns
from train.demo.scores import GroundTruth, restore_images, unsharp
from train.demo.video import film_pans, score_pans, upscale_pans, write_video
from train.runs import Run

PAGE = "index.html"
VIDEOS = {"--temporal off": "off.mp4", "default": "default.mp4", "--temporal latent": "latent.mp4"}


def write_results(runs: DemoRuns) -> Iterator[str]:
    """Write the results beside the run folders, and yield lines for the user. Raises OutputError."""
    folder = runs.with_vsd.folder.parent
    notes = [] if runs.with_vsd.recipe.loss.lpips else ["The generators were trained without LPIPS."]
    try:
        model = export_model(runs.with_vsd, folder)
        images = compare_images(runs, model)
        yield from format_table(images)
        video = compare_modes(model)
        yield from format_table(video)
        _save_figure(draw_charts(collect_curves(runs)), folder / "losses.png")
        write_whole(folder / PAGE, render_page(images, video, VIDEOS, notes))
    except OSError as error:
        raise OutputError(f"{folder}: cannot write the demo's results ({error})") from error
    yield f"{folder / WEIGHTS}: written, in the layout of osediff.pkl"
    yield f"{model}: written; pass it to upscale as --model, with one of {', '.join(TAGS)} as --prompt"
    yield f"{folder / PAGE}: written; open it in a browser"


def compare_images(runs: DemoRuns, model: Path) -> Table:
    """Write comparison.png beside the model, and return the scores of its columns."""
    samples = held_out_samples(runs.with_vsd.recipe.data)
    truth = GroundTruth([sample.high for sample in samples])
    baseline = restore_images(export_model(runs.without_vsd, runs.without_vsd.folder), samples)
    sigma, amount = truth.find_best_unsharp(baseline)
    columns = {
        "input (bicubic)": [sample.low for sample in samples],
        "without VSD": baseline,
        f"unsharp mask (sigma {sigma:g}, amount {amount:g})": unsharp(baseline, sigma, amount),
        "with VSD": restore_images(model, samples),
    }
    _save_figure(draw_sheet(columns | {"ground truth": truth.images}), model.with_name("comparison.png"))
    table = [[f"{len(samples)} held-out images", "PSNR, dB", "sharpness", "patch distance"]]
    for name, images in columns.items():
        scores = truth.score(images)
        table.append([name, f"{scores.psnr:.2f}", f"{scores.sharpness:.2f}", f"{scores.distance:.3f}"])
    return table


def compare_modes(model: Path) -> Table:
    """Write `VIDEOS` beside the model, and return the scores of all temporal modes."""
    pans = film_pans()
    results = upscale_pans(model, pans)
    for mode, file in VIDEOS.items():
        write_video(results[mode], model.with_name(file))
    own = score_pans(results["--temporal off"], pans)
    table = [[f"{len(pans)} noisy pans", "PSNR, dB", "flicker", "detail"]]
    for mode, clips in results.items():
        scores = score_pans(clips, pans)
        flicker = scores.flicker / max(own.flicker, 1e-9)
        detail = scores.detail / max(own.detail, 1e-9)
        table.append([mode, f"{scores.psnr:.2f}", f"{flicker:.2f}", f"{detail:.2f}"])
    return table


def collect_curves(runs: DemoRuns) -> dict[str, dict[str, Curve]]:
    """Return the loss curves by chart title and label."""
    generators = {"with VSD": runs.with_vsd, "without VSD": runs.without_vsd}
    charts = {
        "Base: VAE": {"reconstruction": read_curve(runs.vae, "vae/reconstruction")},
        "Base: UNet": {"noise prediction": read_curve(runs.unet, "unet/noise")},
        "Critic": {"noise prediction": read_curve(runs.with_vsd, "critic/critic")},
        "Generator: pixel loss": {name: read_curve(run, "generator/pixel") for name, run in generators.items()},
        "Generator: VSD (need not fall)": {"with VSD": read_curve(runs.with_vsd, "generator/vsd")},
    }
    if runs.with_vsd.recipe.loss.lpips:
        charts["Generator: LPIPS"] = {name: read_curve(run, "generator/lpips") for name, run in generators.items()}
    return charts


def read_curve(run: Run, name: str) -> Curve:
    """Read one loss from a run's log. Of steps that a resumed run repeated, the later entry counts."""
    log = run.folder / "log.jsonl"
    if not log.exists():  # the run was shorter than loop.log_every
        return {}
    curve = {}
    for line in log.read_text(encoding="utf-8").splitlines():
        try:
            values = json.loads(line)
        except json.JSONDecodeError:  # cut off by a kill or a full disk
            continue
        if name in values:
            curve[int(values["step"])] = values[name]
    return curve


def _save_figure(figure: Image.Image, path: Path) -> None:
    with replacing(path) as part:
        figure.save(part)
