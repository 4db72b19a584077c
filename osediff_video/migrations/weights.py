"""Identify the model of a job that an earlier release began."""

from collections.abc import Mapping

from image_core.bundle import Bundle, read_bundle
from image_core.models.catalogue import EMBEDDED
from image_core.models.identity import weights_digest
from image_core.storage.files import sha256
from image_core.upscalers.interface import Upscaler

RELEASED = {
    "a8424e889b40a3c2": "cc54c2b1f0e3204b",  # lite of 0.1.0
    "671326b5b9441537": "9b8a051ed671706a",  # lite-vivid of 0.1.0
    "ddb3fa8b9f5b44a3": "b0def1c5aba1222d",  # lite of 0.2.0
    "badf349da76ae01e": "b5dedfcb551b738d",  # lite-faithful of 0.2.0
}
"""Models that were shipped: `weights_digest` -> what 0.1.0 and 0.2.0 knew them by, the hash of their bundle.json."""

SHIPPED: dict[str, set[str]] = {
    "lite": {
        *("cc54c2b1f0e3204b", "9b8a051ed671706a", "b0def1c5aba1222d", "453ea4038fbf5ea1", "515f9b635f9c01ca"),
        *("986da3e88fa99287", "b6c97040869ce229", "792774018574f36c", "b63bd75331996ba2", "7f6f3a7b4ae64be1"),
        *("47e7f51d1a627397", "9d78f440e6f3d704"),  # as lite-cascade
    },
    "lite-faithful": {
        "b5dedfcb551b738d",
        "badf349da76ae01e",
        "50b4d2dd0383b72d",
        "6a9089ae74d8e90e",
        "46c4a33b85f39298",
        "bb246d912001b9ed",
    },
    "lite-x2": {"491179fdc1102713", "dd46d9a75a6aab3e", "314fdb0131c275bc", "62a4877106b7e3f7", "1545f64af4af5c86"},
    "lite-x2-faithful": {"7018a68b27d71687", "cff7f86927b56830"},
    "lite-x2-fast": {"fec634f6d0d1ad4d", "4807e2b141bd6621"},
    "lite-x2-small": set(),
}
"""Each bundled model, and the digests by which the jobs of releases know its predecessors."""


def replaced_digests(identity: str) -> set[str]:
    """Return the digests of a bundled model's predecessors; none for a user's model, even of the same name."""
    name, digest = [*identity.split(" "), ""][:2]
    if name not in SHIPPED or digest != weights_digest(read_bundle(EMBEDDED / name)):
        return set()
    return SHIPPED[name] - {digest}


def replaces(identity: str, recorded: str, any_digest: bool = False) -> bool:
    """Return whether a model has replaced the bundled weights that a job recorded, in any precision.

    any_digest: the caller knows that it has, so that only the prefilters are compared.
    """
    now, before = (one.partition(" after ")[2].split(" ")[0] for one in (identity, recorded))  # a prefilter's digest
    return now == before and (any_digest or not replaced_digests(identity).isdisjoint(recorded.split(" ")))


def to_present_names(recorded: str, digests: Mapping[str, str]) -> str:
    """Return a recorded identity without retired engines and model names. digests: from `map_former_digest`."""
    words = recorded.partition(" openvino")[0].split(" ")
    if words[0] in ("lite-cascade", "lite-vivid") and not SHIPPED["lite"].isdisjoint(words):
        words[0] = "lite"
    return " ".join(digests.get(word, word) for word in words)


def former_digest(bundle: Bundle) -> str:
    """Return what 0.1.0 and 0.2.0 put in the place of `weights_digest`, or what it was before a light UNet joined.

    Raises OSError.
    """
    before = weights_digest(bundle, light=False)
    return RELEASED.get(before) or (before if bundle.has_light_unet else sha256(bundle.path / "bundle.json")[:16])


def map_former_digest(upscaler: Upscaler) -> dict[str, str]:
    """Return the digest of a model's weights by its `former_digest`; nothing for a model without a bundle."""
    if upscaler.spec is None:
        return {}
    return {former_digest(upscaler.spec.bundle): weights_digest(upscaler.spec.bundle)}
