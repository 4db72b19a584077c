"""Train, read top to bottom: from a recipe to checkpoints, for every model and stage, on one machine or many."""

import logging
import math
import time
from contextlib import closing
from pathlib import Path

import torch
from accelerate import Accelerator
from accelerate.utils import DistributedType, gather_object

from osediff_video.job.awake import staying_awake
from train.batch import Batch
from train.data.identity import identify_data
from train.data.material import held_out_samples, open_material
from train.data.samples import explaining_killed_workers
from train.device import start_accelerator
from train.divergence import DivergenceGuard, gather_norm
from train.feed import feed_batches
from train.interrupts import TrainingInterrupted, deferring_signals
from train.preflight import check_weights, describe_data, find_scale
from train.progress import Journal, ReportActivity, ReportStep, TrainingProgress
from train.prompts import TrainingPrompts, check_same_prompts, choose_prompts, with_negative_prompt
from train.schedule import learning_rate_share
from train.settings.loop import LoopConfig
from train.settings.recipe import Recipe
from train.stage import Stage, build_stage
from train.start import with_start_shape
from train.state import TrainState, read_progress, save_checkpoint, save_if_best, with_starts
from train.validation import Validation

log = logging.getLogger(__name__)


def run(
    recipe: Recipe, out: Path, report: ReportStep, deadline: float = math.inf, activity: ReportActivity = lambda _: None
) -> int:
    """Train until `recipe.loop.steps`, going on from the newest checkpoint in `out` if there is one.

    report: told the mean losses, images per second and seconds left. deadline: of time.monotonic(); the first step that
    ends after it is the last, and leaves a checkpoint. So does one with Ctrl-C or SIGTERM, which raises
    TrainingInterrupted. Returns the step reached; a finished run takes no time. Raises RecipeError for unusable data or
    a foreign checkpoint, CheckpointError for unusable weights, DivergedError when losses or gradients stay not finite,
    OutputError when a checkpoint cannot be written.
    """
    config, recipe = recipe.loop, with_start_shape(recipe, out)
    accelerator = start_accelerator(config)
    device = accelerator.device
    per_step = config.batch * accelerator.num_processes * config.accumulate
    saved = read_progress(out, recipe, per_step)
    if saved and saved["step"] >= config.steps:
        return saved["step"]
    activity("loading the data and the model")
    samples = open_material(recipe.data, config.seed, config.steps * per_step, recipe.model, activity)
    identity = identify_data(recipe.data)
    scale = find_scale(recipe)
    check_weights(recipe)
    prompts, notes = choose_prompts(recipe, device, saved["prompts"] if saved else None)
    check_same_prompts(gather_object([prompts.sources]))
    changes = saved["notes"] if saved else []
    if accelerator.is_main_process:
        for note in (*notes, *describe_data(recipe), *changes):
            log.error(note)  # the command hides the warnings of libraries
    torch.manual_seed(config.seed)  # new weights are the same in every process
    stored = next(iter(saved["modules"].values())) if saved else None
    stage = build_stage(with_negative_prompt(with_starts(recipe, out.parent), prompts.sources), device, stored)
    state = TrainState(stage.modules, stage.learning_rates, config, per_step)
    for turn in stage.modules:
        if accelerator.distributed_type == DistributedType.FSDP:  # it cuts memory into rows: not channels last
            stage.modules[turn].to(memory_format=torch.contiguous_format)
        stage.modules[turn], state.optimizers[turn] = accelerator.prepare(stage.modules[turn], state.optimizers[turn])
    state.begin_average()
    if saved:
        state.restore(saved)

    is_validated = config.validate_every or config.sample_every
    validation = prepare_validation(recipe, prompts, device, activity) if is_validated else None
    journal = Journal(out, report, silent=not accelerator.is_main_process)
    progress = TrainingProgress(config.steps, per_step, state.step, lambda value: accelerator.reduce(value, "mean"))
    guard = DivergenceGuard(out, config.steps, silent=not accelerator.is_main_process)
    activity(f"step {state.step + 1} of {config.steps}")
    batches = feed_batches(recipe, samples, prompts, accelerator, state.step)
    is_interrupted = False
    with (
        explaining_killed_workers(),
        staying_awake(log.error),
        deferring_signals() as has_signal,
        closing(journal),
        closing(batches),
    ):
        for batch in batches:
            take_turns(accelerator, stage, state, config, batch, progress, guard)
            if not accelerator.sync_gradients:
                continue
            state.step += 1
            state.update_average()

            is_late, is_interrupted = in_any_process(accelerator, time.monotonic() >= deadline, has_signal())
            stops = is_late or is_interrupted
            intervals = config.log_every, config.validate_every, config.sample_every, config.checkpoint_every
            if not stops and not any(due(state.step, every, config.steps) for every in intervals):
                activity(f"step {state.step + 1} of {config.steps}")
                continue  # without a wait for the device, which computes while the host prepares the next step
            guard.review(stage.modules.values(), batch)
            if due(state.step, config.log_every, config.steps) or stops:
                journal.write(progress.tell(state.step))
            scores = {}
            if validation and not is_interrupted:
                with state.averaged():  # in every process, though one writes: wrapped modules talk to each other
                    if due(state.step, config.validate_every, config.steps) or (is_late and config.keep_best):
                        scores = stage.scores(validation)
                        journal.write({"step": state.step, **scores})
                    if due(state.step, config.sample_every, config.steps):
                        journal.show(state.step, stage.samples(validation))
            is_saved = due(state.step, config.checkpoint_every, config.steps) or stops
            is_candidate = bool(scores) and config.keep_best
            content = state.content(recipe, prompts.sources, identity, scale) if is_saved or is_candidate else {}
            if is_candidate and accelerator.is_main_process:
                save_if_best(content, out, next(iter(scores.values())))
            if is_saved and accelerator.is_main_process:
                save_checkpoint(content, out, config.keep)
            if stops:
                break
            activity(f"step {min(state.step + 1, config.steps)} of {config.steps}")
    accelerator.wait_for_everyone()  # whoever reads the checkpoint next finds it
    if is_interrupted:
        raise TrainingInterrupted(f"{out}: stopped at step {state.step} of {config.steps}")
    return state.step


def take_turns(
    accelerator: Accelerator,
    stage: Stage,
    state: TrainState,
    config: LoopConfig,
    batch: Batch,
    progress: TrainingProgress,
    guard: DivergenceGuard,
) -> None:
    """Compute the gradients of each module in turn, and in the last pass of a step update its weights."""
    with accelerator.accumulate(*stage.modules.values()), accelerator.autocast():
        for turn, module in stage.modules.items():
            optimizer = state.optimizers[turn]
            for group in optimizer.param_groups:
                group["lr"] = stage.learning_rates[turn] * learning_rate_share(state.step, config)
            losses = stage.losses(turn, batch)
            if not losses:
                continue
            total = torch.stack(list(losses.values())).sum()
            accelerator.backward(total)
            if accelerator.sync_gradients:
                norm = gather_norm(accelerator.clip_grad_norm_(module.parameters(), config.clip_norm))
                guard.screen(turn, module, batch.step, accelerator.reduce(total.detach() + norm, "sum"), losses)
                optimizer.step()
                optimizer.zero_grad()
                progress.add({f"{turn}/gradient": norm})
            progress.add({f"{turn}/{name}": value for name, value in losses.items()})


def in_any_process(accelerator: Accelerator, *flags: bool) -> tuple[bool, ...]:
    """Return whether each flag is set in any process. They must stop together, but their clocks and signals differ."""
    if accelerator.num_processes == 1:
        return flags
    counts = accelerator.reduce(torch.tensor(flags, dtype=torch.float32, device=accelerator.device), "sum")
    return tuple(map(bool, counts.tolist()))


def due(step: int, every: int, last_step: int) -> bool:
    return every > 0 and (step % every == 0 or step == last_step)


def prepare_validation(
    recipe: Recipe, prompts: TrainingPrompts, device: torch.device, activity: ReportActivity
) -> Validation:
    """Return the held-out images, with prompts from the same source as in training."""
    samples = held_out_samples(recipe.data, activity, recipe.model)
    texts = prompts([sample.high[None] for sample in samples], [sample.caption for sample in samples])
    return Validation([(sample.low, sample.high) for sample in samples], device, texts)
