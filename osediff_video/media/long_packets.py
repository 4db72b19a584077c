"""Convert audio whose packets are too long to be cut where a trim asks. Compact cameras store a second in each."""

from collections import Counter
from contextlib import suppress
from fractions import Fraction
from itertools import islice
from pathlib import Path

from osediff_video.media.accessors import get_stream
from osediff_video.media.container import UnreadableError, list_tracks, open_container, readable_packets
from osediff_video.media.stream_plan import StreamPlan, plan_conversion

LONGEST_S = Fraction(1024, 8000)
"""A packet of AAC at its lowest usual rate, which is still copied."""

EXAMINED_PACKETS = 500


def convert_long_packets(source: Path, streams: list[StreamPlan], container_format: str) -> list[StreamPlan]:
    """Return the plans for a part of the source. Raises MediaError."""
    copied = {plan.index for plan in streams if (plan.kind, plan.action) == ("audio", "copy")}
    too_long = copied and copied & find_long_packets(source)
    reason = "its packets are too long to be cut in place"
    return [plan_conversion(plan, container_format, reason) if plan.index in too_long else plan for plan in streams]


def find_long_packets(source: Path) -> set[int]:
    """Return the indices of the streams in which several of the first packets are long; one may only span a gap."""
    counts: Counter[int] = Counter()
    last_pts: dict[int, int] = {}
    with open_container(source) as container, suppress(UnreadableError):
        for packet in islice(readable_packets(container, list_tracks(container)), EXAMINED_PACKETS):
            index = get_stream(packet).index
            if packet.pts is not None:
                length = packet.duration or packet.pts - last_pts.get(index, packet.pts)
                counts[index] += length * packet.time_base > LONGEST_S
                last_pts[index] = packet.pts
    return {index for index, count in counts.items() if count > 1}
