"""Name the built-in metrics, for commands that must start quickly."""

OF_IMAGES = ("psnr_y", "gradient", "gradient_kept", "edges", "ssim_y", "lpips")
TEMPORAL = frozenset({"e_warp", "e_star_warp", "flicker", "tof", "mawe", "tlp"})
METRICS = (*OF_IMAGES, *sorted(TEMPORAL), "vmaf")
