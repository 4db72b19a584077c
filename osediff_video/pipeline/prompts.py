"""Find the prompt of each scene before the chain runs."""

from image_core.reporting.remarks import Remark
from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import PIPE
from osediff_video.job.folder import Job
from osediff_video.pipeline.analysis import prefetch_frames
from osediff_video.planning.plan import VideoPlan
from osediff_video.shots.prompts import ScenePrompts, describe_shots, read_shots, write_shots
from osediff_video.shots.scenes import Scenes


def prepare_prompts(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> ScenePrompts | None:
    """Read a file once for the prompts, unless the job has stored them. Returns None for a model without a tagger."""
    if (prompter := upscaler.prompter) is None:
        return None
    shots = read_shots(job.folder) if job and plan.path != PIPE else None
    if shots is None and plan.path != PIPE:
        upscaler.report("reading the video once to find the sharpest frame of each scene, for its prompt")
        frames = scenes.with_cuts(prefetch_frames(plan.source.frames(), plan), plan.info)
        shots = describe_shots(frames, prompter, *plan.upscaled_size)
        upscaler.report(Remark(f"scenes: {len(shots)}; prompt of the first: {shots[0].prompt}"))
        if job:
            job.begin()
            write_shots(job.folder, shots)
    return ScenePrompts(prompter, shots, plan.upscaled_size)
