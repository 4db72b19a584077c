"""Store a model as a folder: `bundle.json` and safetensors. Read, write, verify.

bundle.json            what it is, and the sha256 of every other file
unet.json/.safetensors          UNet2DConditionModel: settings, weights
autoencoder.json/.safetensors   AutoencoderKL ("kl") or LiteAutoencoder ("lite")
prompts.safetensors    text embeddings under "0", "1", ..., each (1, L, D); the first is the default
lora.unet.safetensors, lora.vae.safetensors     adapters that were not merged (optional)
lora.detail.safetensors         a second set for the UNet, which `--strength` weighs (of the kind "dual-lora")
base_conv_in.safetensors        the base's own first layer, so that another import can reuse the base (optional)
light_unet.json/.safetensors    LightUNet, which predicts the noise in place of the UNet (optional, of "lite" alone)
network.json/.safetensors       CompactNetwork, whose result the model starts from (of a cascade)
text_encoder/, tokenizer/                       for prompts that are not stored (optional)
tagger/                                         says in tags what an image shows (optional)
tiny_decoder/                                   decodes in place of the VAE (optional, may lie elsewhere)

A compact model has bundle.json and network.json/.safetensors (CompactNetwork). With controls, it or a cascade also has
restoration.* and estimator.*, unless it is a setting of lite-x2.
"""

from image_core.bundle.description import (
    COMPACT_FILES,
    FORMAT_VERSION,
    LIGHT_UNET,
    RULES,
    TAGGER_FILES,
    TINY_FILES,
    WITHOUT_DIFFUSION,
    BundleConfig,
    inherit_description,
)
from image_core.bundle.read import EMBEDDED, Bundle, check_presence, is_inside, read_bundle, read_card, verify_bundle
from image_core.bundle.write import new_bundle, save_config, write_config
from image_core.kinds import COMPACT, KINDS

__all__ = [
    "COMPACT",
    "COMPACT_FILES",
    "EMBEDDED",
    "FORMAT_VERSION",
    "KINDS",
    "LIGHT_UNET",
    "RULES",
    "TAGGER_FILES",
    "TINY_FILES",
    "WITHOUT_DIFFUSION",
    "Bundle",
    "BundleConfig",
    "check_presence",
    "inherit_description",
    "is_inside",
    "new_bundle",
    "read_bundle",
    "read_card",
    "save_config",
    "verify_bundle",
    "write_config",
]
