"""Write durations and counts as text."""


def clock(seconds: float) -> str:
    """Return seconds as m:ss or h:mm:ss."""
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02d}:{rest:02d}" if hours else f"{minutes}:{rest:02d}"


def format_duration(seconds: float) -> str:
    """Return an estimate in whole minutes, hours or days."""
    for unit, length_s in (("day", 86400), ("hour", 3600)):
        if seconds >= 2 * length_s:
            return format_count(round(seconds / length_s), unit)
    return format_count(max(1, round(seconds / 60)), "minute")


def format_count(count: int, noun: str) -> str:
    return f"1 {noun}" if count == 1 else f"{count} {noun}s"
