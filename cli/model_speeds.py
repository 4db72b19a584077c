"""State the speed of models in one unit, for `models list` and the web UI."""

FRAME_S = {
    "lite-x2-small": 0.07, "lite-x2-fast": 0.07, "lite-x2": 0.10, "lite-x2-faithful": 0.10, "lite": 0.38,
    "lite-faithful": 0.38, "best": 0.45, "realesr-general": 0.84,
}  # fmt: skip
"""Of whole jobs, as in the manual's table of times. A variant has the time of the model whose networks it shares."""


def describe_speed(name: str, speed: float | None) -> str:
    """Return the speed of a job relative to standard. speed: the catalogue's, which is relative to realesr-general."""
    frame_s = FRAME_S.get(name) or (speed and FRAME_S["realesr-general"] / speed)
    return f"{FRAME_S['lite-x2'] / frame_s:.2g}" if frame_s else ""
