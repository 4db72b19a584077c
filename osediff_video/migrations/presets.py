"""List what the bundled presets said in the releases whose jobs did not record it."""

from typing import Any

RELEASED_PRESETS: dict[str, dict[str, Any]] = {
    "animation": {"keep_tones": True, "temporal_strength": 0.4, "option crf": "16"},
    "archive": {"scale": 2.0, "adaptive": True, "keep_tones": True, "temporal": "off", "option crf": "10"},
    "dvd": {"scale": 2.0, "keep_tones": True, "temporal_strength": 0.7, "option crf": "17"},
    "film-scan": {"scale": 2.0, "strength": 0.8, "keep_tones": True, "temporal_strength": 0.3, "option crf": "14"},
    "phone": {"scale": 2.0, "adaptive": True, "temporal_strength": 0.7, "option crf": "18"},
    "vhs": {"scale": 2.0, "color_fix": "wavelet", "temporal_strength": 0.8, "option crf": "19"},
    "web": {"strength": 1.0, "temporal_strength": 0.7, "option crf": "20"},
}
"""As `job.preset.bundled_preset` returns them. Later jobs record their preset, so this table does not grow."""
