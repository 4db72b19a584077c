"""Word the controls of the web UI for people who know no video terms. The keys are names of options."""

LABELS = {
    "interpolate": "Frame rate", "prefilter": "Clean-up model", "denoise": "Noise removal", "deblur": "Sharpening",
    "dehalo": "Halo removal", "deblock": "Block removal", "guard": "Detail protection",
    "adaptive": "Spare sharp areas", "keep_tones": "Exact colours", "reuse": "Skip still areas", "grain": "Film grain",
    "pix_fmt": "Colour depth", "strict": "Stop on any loss", "keep_date": "Keep file date",
    "detail_every": "Detail refresh", "deflicker": "Steady brightness", "despot": "Remove dirt",
    "stabilize": "Steady camera", "restore_color": "Restore colour", "chroma_shift": "Align colour",
    "allow_damaged": "Accept damage", "max_zoom": "Zoom limit (%)", "size": "Resolution", "scale": "Resolution",
    "input_matrix": "Source colours", "input_range": "Source range",
    "temporal": "Flicker reduction", "temporal_strength": "Flicker reduction", "start_s": "From", "end_s": "To",
}  # fmt: skip

HELP = {
    "interpolate": "Makes motion smoother by computing new frames between those of the source.",
    "slow_motion": "Makes the video longer, with new frames. Audio keeps its pitch.",
    "prefilter": "A model that removes noise and blocks before the main model runs.",
    "dehalo": "Removes the bright outlines that cameras and tape recorders add to edges.",
    "deblock": "Removes the squares and ripples of strong compression.",
    "guard": "Puts back small things that the model took for noise, such as rain and stars.",
    "stabilize": "Removes camera shake and keeps pans. Zooms in to hide the borders. Only a video preview shows it.",
    "restore_color": "Corrects faded colour, a colour cast and grey blacks. 0 is off.",
    "rotate": "Turns a picture that lies on its side or upside down.",
    "brightness": "Further right is brighter. Auto lifts what is dark.",
    "white_balance": "Further left takes the yellow out of lamplight; right is warmer. Auto follows the light.",
    "tint": "Further left is greener, right more magenta. Auto follows the white balance.",
    "saturation": "Further right is more colourful. 0 is black and white.",
    "input_matrix": "Change it if reds and greens look wrong.",
    "input_range": "Try Limited if the video looks washed out, and Full if its shadows are solid black.",
    "force_color": "Restores colour also where it does not look faded, as in sepia or lamplight.",
    "faces": "Redraws blurred faces, which can change a likeness. Download faces under Browse first.",
    "chroma_shift": "Moves the colour of a tape back onto its outlines.",
    "dedot": "Removes the crawling dots and rainbows of tapes. Only a video preview shows it.",
    "audio": "Browsers and some TVs do not play the audio of DVDs and broadcasts unless it is converted.",
    "detail_every": "How often fine detail is computed; the frames between reuse it. Less often is faster.",
    "color_fix": "Matches the colours of the result to those of the source.",
    "crop": "Part of the frame to keep. A custom one is width x height + left + top.",
    "aspect": "Shape of the source's whole frame, where its tag is missing or wrong, as in many tape captures.",
    "deinterlace": "Removes the comb pattern of tapes, DVDs and TV recordings. Auto detects what is needed.",
    "deinterlacer": "What fills the missing lines. The network gives smoother edges, bwdif is faster.",
    "grain": "Adds fine grain, which hides waxy skin and foliage.",
    "allow_damaged": "Counts a video as finished even if a second or more of it cannot be read.",
    "codec": "How the video is compressed. Auto is H.264, which plays everywhere, or HEVC for HDR and 10-bit video.",
    "crf": "Further right is a better picture and a larger file.",
    "bitrate": "Sets the file size instead of the quality: 8 Mbit/s is 3.6 GB an hour.",
    "preset": "Slower encoding makes a smaller file of the same quality.",
    "pix_fmt": "10-bit has smoother gradients, but older players need 8-bit. TVs rarely play 4:2:2 or 4:4:4.",
}

CHOICES = {
    "size": {
        "auto": "Auto", "720p": "720p", "1080p": "1080p (Full HD)", "1440p": "1440p", "4k": "4K (UHD)",
        "x1": "1x (restore only)", "x2": "2x", "x3": "3x", "x4": "4x",
    },
    "interpolate": {"none": "Same as source", "50": "50 fps", "60": "60 fps"},
    "rotate": {"none": "None", "90": "90° clockwise", "180": "180°", "270": "90° anticlockwise"},
    "input_matrix": {"auto": "As tagged", "bt601": "BT.601 (SD)", "bt709": "BT.709 (HD)", "bt2020": "BT.2020"},
    "input_range": {"auto": "As tagged", "limited": "Limited (TV)", "full": "Full (PC)"},
    "slow_motion": {"none": "Off", **{str(factor): f"{factor} times as long" for factor in (2, 4, 8)}},
    "prefilter": {"": "None"},
    "faces": {"auto": "On (RestoreFormer)", "sd21-face": "sd21-face (GPU)"},
    "chroma_shift": {"auto": "Auto"},
    "audio": {"copy": "Same as source", "aac": "AAC (plays anywhere)"},
    "color_fix": {"adain": "Whole picture", "wavelet": "Area by area", "none": "Off"},
    "detail_every": {
        "": "Model's default", "auto": "Follow the motion", "1": "Every frame (slowest)",
        **{str(count): f"Every {count} frames" for count in range(2, 9)},
    },
    "crop": {"": "None", "auto": "Black bars"},
    "aspect": {"none": "Same as source", "auto": "4:3 if SD and unknown"},
    "deinterlace": {"fields": "Double rate (bob)", "on": "Single rate", "film": "Film (inverse telecine)"},
    "deinterlacer": {"auto": "Auto", "network": "Best (network)", "bwdif": "Fast (bwdif)"},
    "grain": {"": "Model's default", "0": "Off", "auto": "Where needed", "1": "Light", "2": "Medium", "3": "Strong"},
    "codec": {
        "": "Auto", "x264": "H.264", "x265": "HEVC (H.265)", "av1": "AV1", "vp9": "VP9", "prores": "ProRes",
        "ffv1": "FFV1 (lossless)", "hardware": "Hardware encoder (GPU)",
    },
    "bitrate": {"": "Set by the quality", **{f"{rate}M": f"{rate} Mbit/s" for rate in (2, 5, 8, 12, 20, 40)}},
    "preset": {"": "Auto", "veryfast": "Very fast", "fast": "Fast", "medium": "Medium", "slow": "Slow (smaller file)"},
    "pix_fmt": {
        "": "Auto", "yuv420p": "8-bit", "yuv420p10le": "10-bit", "yuv422p10le": "10-bit 4:2:2 (editing)",
        "yuv444p10le": "10-bit 4:4:4 (editing)",
    },
}  # fmt: skip
"""Labels of an option's own choices, and further values to offer. The empty value leaves the option unset."""

EXAMPLES = {
    "size": "1920x1080 or 1.5x", "interpolate": "59.94 or 5x", "crop": "720x360+0+60", "aspect": "2.35 or 5:4",
    "grain": "1.5", "bitrate": "800k or 6M", "preset": "veryslow", "pix_fmt": "yuv422p", "slow_motion": "1.5",
    "chroma_shift": "-2,0",
}  # fmt: skip
"""The lists of `CHOICES` that end with Custom, and what could be typed there."""

CONTAINERS = {"": "Auto", ".mp4": "MP4", ".mkv": "MKV", ".mov": "MOV", ".webm": "WebM"}
IMAGE_FORMATS = {"": "Same as source", ".png": "PNG", ".jpg": "JPEG", ".webp": "WebP", ".tif": "TIFF"}
