"""Leave out what an edit list does not show: a clip trimmed on a phone still holds all that was recorded."""

from collections.abc import Iterable
from fractions import Fraction

from av.packet import Packet


class Edits:
    """Choose the packets of one stream that are shown, in the order of the file.

    Many files begin with one that is not: the encoder's lead-in, from which a decoder starts.
    """

    def __init__(self) -> None:
        self.lead_in: Packet | None = None
        self.has_begun = False

    def kept(self, packet: Packet) -> list[Packet]:
        """Return what of the file so far is kept now."""
        if packet.is_discard:
            self.lead_in = None if self.has_begun else packet
            return []
        is_whole = self.has_begun or packet.pts is None or packet.pts < 0  # it leads in itself
        kept = [packet] if is_whole or self.lead_in is None else [self.lead_in, packet]
        self.has_begun, self.lead_in = True, None
        return kept


def measure_skipped_start(packets: Iterable[Packet]) -> Fraction:
    """Return the seconds from a stream's first packet to the first one that is kept."""
    edits = Edits()
    first_pts = None
    for packet in packets:
        first_pts = packet.pts if first_pts is None else first_pts
        if kept := edits.kept(packet):
            return Fraction((kept[0].pts or 0) - (first_pts or 0)) * packet.time_base
    return Fraction(0)
