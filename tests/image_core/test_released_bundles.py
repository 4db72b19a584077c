"""The bundles of every release open, and keep their identity.

`released_bundles.json` holds `git show COMMIT:image_core/weights/NAME/bundle.json` of each release, with an empty card.
"""

import json
from pathlib import Path

import pytest

from image_core.bundle import read_bundle, save_config
from image_core.models.identity import weights_digest

STORED = json.loads(Path(__file__).with_name("released_bundles.json").read_bytes())

INFERRED = {
    "0.1.0/lite": ("lite", "lite-x2", "half"),
    "0.1.0/lite-vivid": ("lite", None, "half"),
    "0.2.0/lite": ("lite", "lite-x2", "half"),
    "0.2.0/lite-faithful": ("lite", "lite-x2-faithful", "half"),
    "0.3.0/lite": ("lite", "lite-x2", "half"),
    "0.4.0/lite": ("lite", "lite-x2", "half"),
    "0.4.0/lite-cascade": ("cascade", None, "half"),
    "0.4.0/lite-x2": ("compact", None, "fp32"),
}
"""The kind, partner and precision of the bundles that state none of them."""

WITH_LIGHT_UNET = ("0.3.0/lite", "0.4.0/lite")

DIGESTS = {
    "0.1.0/lite": "a8424e889b40a3c2",
    "0.1.0/lite-vivid": "671326b5b9441537",
    "0.2.0/lite": "ddb3fa8b9f5b44a3",
    "0.2.0/lite-faithful": "badf349da76ae01e",
    "0.3.0/lite": "453ea4038fbf5ea1",
    "0.4.0/lite": "453ea4038fbf5ea1",
    "0.4.0/lite-cascade": "47e7f51d1a627397",
    "0.4.0/lite-x2": "491179fdc1102713",
    "0.5.0/lite-x2": "1545f64af4af5c86",
    "0.10.0/lite-x2": "36000af8c71302c4",
    "0.11.0/lite-x2": "36000af8c71302c4",
}
"""As 0.11.0 computes them. The other bundles borrow networks from the installed lite-x2, so their digests follow it."""


@pytest.mark.parametrize("name", STORED)
def test_a_released_description_is_read_in_todays_form(name, tmp_path):
    stored = STORED[name]
    (tmp_path / "bundle.json").write_text(json.dumps(stored))
    bundle = read_bundle(tmp_path)
    config = bundle.config
    expected = INFERRED.get(name) or (stored["kind"], stored.get("partner"), stored["precision"])
    assert (config.kind, config.partner, config.precision) == expected
    assert set(config.networks) >= set(bundle.kind.networks)
    assert bundle.has_light_unet == (name in WITH_LIGHT_UNET)
    if config.setting_of is None:
        assert weights_digest(bundle) == DIGESTS[name]
    save_config(tmp_path, config)
    assert read_bundle(tmp_path) == bundle
