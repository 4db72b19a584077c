"""Name the built-in metrics, for commands that must start quickly."""

OF_IMAGES = ("psnr_y", "gradient", "gradient_kept", "edges", "ssim_y", "lpips")
TEMPORAL = frozenset({"e_warp", "e_star_warp", "flicker", "flow_flicker", "tof", "mawe", "tlp"})
OF_LPIPS = frozenset({"lpips", "tlp"})
OF_VIDEOS = TEMPORAL | {"vmaf"}

METRICS = (*OF_IMAGES, *sorted(TEMPORAL - {"flow_flicker"}), "vmaf")
"""The default with a reference."""

WITHOUT_REFERENCE = ("flow_flicker", "detail", "e_star_warp", "mawe")
ALL_METRICS = tuple(dict.fromkeys((*METRICS, *WITHOUT_REFERENCE)))

NEEDS = {
    **dict.fromkeys(TEMPORAL, "it needs two frames of one scene"),
    **dict.fromkeys(("gradient", "gradient_kept", "edges"), "the reference is flat"),
    "ssim_y": "it needs sides of 11 px",
    "lpips": "it needs sides of 32 px",
    "tlp": "it needs two frames of one scene, with sides of 32 px",
    "flicker": "it needs two frames of one scene, with a part of the reference that stands still",
    "mawe": "it needs two frames of one scene, with motion",
    "vmaf": "it needs sides of 33 px, and an FFmpeg with libvmaf",
    "text": "no text was found in the reference",
}
"""Why a score can be missing."""
UNDEFINED = "it is undefined for these images"
