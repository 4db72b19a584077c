"""Describe what a model can do. Standard library only."""

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class Capabilities:
    """Hold what a model can do together with its prefilters. The defaults are those of a plain single-image model.

    has_latent: it is a one-step diffusion model. has_detail: a single-image or clip model runs, after any first stage.
    has_first_stage: a compact network restores the source. is_cascade: the model was trained on that network's result.
    has_x1_prefilter: an x1 model replaces the source. has_fidelity, controls: what it offers beside the strength.
    From `prompts` on, a bundle may rule out what its kind allows. prompts: all that it takes; None is any text.
    """

    name: str
    has_latent: bool = False
    has_detail: bool = True
    has_first_stage: bool = False
    is_cascade: bool = False
    has_x1_prefilter: bool = False
    reads_clips: bool = False
    generative: bool = False
    has_fidelity: bool = False
    max_strength: float = 1.0
    controls: tuple[str, ...] = ()
    removes_grid: bool = False
    uses_prefilter: bool = True
    prompts: tuple[str, ...] | None = None
    has_tagger: bool = True
    has_adapters: bool = True
    restores_without_unet: bool = True
    takes_tiny_decoder: bool = True

    @property
    def has_network(self) -> bool:
        return self.has_detail or self.has_first_stage

    @property
    def reads_prompts(self) -> bool:
        return self.has_latent and (self.prompts is None or len(self.prompts) > 1)

    @property
    def is_chain(self) -> bool:
        """Return whether another model runs before it."""
        return self.has_x1_prefilter or (self.has_first_stage and self.has_detail and not self.is_cascade)
