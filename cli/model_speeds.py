"""State the speed of models in one unit, for `models list` and the web UI."""

FRAME_S = {
    "lite-x2-small": 0.029, "lite-x2-fast": 0.029, "lite-x2": 0.044, "lite-x2-faithful": 0.044, "lite": 0.134,
    "lite-faithful": 0.134, "best": 0.112, "realesr-general": 0.182,
}  # fmt: skip
"""Of whole jobs, as in the manual's table of times. A variant has the time of the model whose networks it shares."""


def describe_speed(name: str, speed: float | None) -> str:
    """Return the speed of a job relative to standard. speed: the catalogue's, which is relative to realesr-general."""
    frame_s = FRAME_S.get(name) or (speed and FRAME_S["realesr-general"] / speed)
    return f"{FRAME_S['lite-x2'] / frame_s:.2g}" if frame_s else ""
