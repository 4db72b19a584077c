"""Name the built-in metrics, for commands that must start quickly."""

OF_IMAGES = ("psnr_y", "gradient", "gradient_kept", "edges", "ssim_y", "lpips")
TEMPORAL = frozenset({"e_warp", "e_star_warp", "flicker", "flow_flicker", "tof", "mawe", "tlp"})

METRICS = (*OF_IMAGES, *sorted(TEMPORAL - {"flow_flicker"}), "vmaf")
"""The default with a reference."""

WITHOUT_REFERENCE = ("flow_flicker", "detail", "e_star_warp", "mawe")
ALL_METRICS = tuple(dict.fromkeys((*METRICS, *WITHOUT_REFERENCE)))
