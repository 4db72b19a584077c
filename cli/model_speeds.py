"""State the speed of models, for `models list` and the web UI."""

FRAME_S = {
    "lite-x2-small": {2: 0.045},
    "lite-x2": {2: 0.058},
    "lite": {4: 0.262},
    "best": {2: 0.191, 4: 0.298},
    "realesr-general": {2: 0.348, 4: 0.440},
}
"""By factor, of whole jobs on 320x240 and one core, as in the manual's table of times."""

VARIANTS = {"lite-x2-fast": "lite-x2-small", "lite-x2-faithful": "lite-x2", "lite-faithful": "lite"}
"""Each has the time of the model whose networks it shares."""

FRAMES_PER_MINUTE = 24 * 60


def find_frame_s(name: str, scale: float, speed: float | None = None) -> float | None:
    """Return the time at the measured factor nearest to a scale. speed: relative to realesr-general."""
    own = FRAME_S.get(VARIANTS.get(name, name))
    if not (own or speed):
        return None
    times = own or {factor: seconds / (speed or 1) for factor, seconds in FRAME_S["realesr-general"].items()}
    return times[min(times, key=lambda factor: abs(factor - scale))]


def describe_time(name: str, scale: float, speed: float | None = None) -> str:
    """Return the minutes for one minute of video, or nothing if they are unknown."""
    frame_s = find_frame_s(name, scale, speed)
    if frame_s is None:
        return ""
    minutes = frame_s * FRAMES_PER_MINUTE / 60
    return f"{minutes:.1f} min" if minutes < 10 else f"{minutes:.0f} min"


def describe_speed(name: str, speed: float | None) -> str:
    """Return the speed of a job relative to standard, at x2 where a model has that factor."""
    frame_s = find_frame_s(name, 2, speed)
    return f"{FRAME_S['lite-x2'][2] / frame_s:.2g}" if frame_s else ""
