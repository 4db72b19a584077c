"""List what options may need of a model, with what the user is told otherwise. Standard library only."""

from image_core.option_spec import Need

LATENT = Need("has_latent", "{model.name} does not support {flag}, which needs a model with a latent, such as lite")
CONTROL = Need("controls", "{model.name} has no control {flag}; leave it out, or use --model lite-x2")
FIDELITY = Need("has_fidelity", "{model.name} has no control {flag}; use --strength, or --model pisa-sr")
STRENGTH = Need(
    "max_strength", "{model.name} takes {flag} from 0 to {model.max_strength:g}, got {value:g}; pisa-sr takes up to 2"
)
PROMPT = Need(
    "prompts",
    "the model {model.name} accepts only its stored prompts {model.prompts}; leave the prompt out, or choose a model "
    "that reads text (osediff-video models list)",
)
GUIDANCE = Need(
    "reads_prompts",
    "{model.name} reads no prompts, so {flag} has nothing to lead away from; leave it out, or choose a model that "
    "reads text",
)
TAGGER = Need(
    "has_tagger",
    "the model {model.name} has no tagger, which {flag} needs; leave it out, or make a model that has one: "
    "osediff-video models pull sd21 --tagger, or import with --tagger",
)
ADAPTERS = Need(
    "has_adapters",
    "the model {model.name} has no adapters beside its weights for {flag}: they are merged, or it never had any; "
    "import it again without --merge, or leave it out",
)
WITHOUT_UNET = Need(
    "restores_without_unet",
    "the model {model.name} restores in its UNet alone, which {flag} skips; leave it out, or use --model lite",
)
TINY_DECODER = Need("takes_tiny_decoder", "{model.name} has a small decoder of its own; leave out {flag}")
OSEDIFF = Need(
    "is_osediff",
    "the model {model.name} is not the published OSEDiff: add --model sd21 (after osediff-video models pull sd21 "
    "--tagger), or leave {flag} out",
)
PREFILTER = Need("has_network", "--model none restores nothing; in place of {flag}, use --model")
FUSION = LATENT._replace(capability="can_fuse")
FRAMES = Need("reads_frames", "{model.name} reads whole clips, so it cannot run with {flag}; use --model lite-x2")
DEADLINES = Need(
    "keeps_deadlines", "{flag} cannot keep its deadlines with a chain of models, as in best or --prefilter"
)

NETWORK = Need("has_network", "--model none only resizes", "note")
TEXT = Need("reads_prompts", "{model.name} reads no prompts", "note")
GRID = Need("removes_grid", "it is for best and community models", "note")
NO_RESTORATION = Need("uses_prefilter", "{model.name} includes the restoration", "note")
FIRST_STAGE = Need("has_first_stage", "{model.name} has no restoration network that keeps results", "note")
SKIPPING = Need("skips_frames", "{model.name} runs on every frame", "note")
FILTERING = Need("reads_frames", "{model.name} needs no temporal filter", "note")
