"""Notice copied audio whose packets are too long to be cut where a trim asks. Compact cameras store a second each."""

from fractions import Fraction

from av.packet import Packet

from osediff_video.media.cut import Cut

MOST_OVERHANG_S = Fraction(1, 10)

SHORT_CODECS = ("aac", "ac3", "eac3", "mp2", "mp3", "opus", "libopus", "vorbis")
"""Their packets are short. One that seems long only has a gap after it."""


class CutWatch:
    """Watch the packets of one track. misses_cut: one reaches far beyond the start or the end of the cut."""

    def __init__(self, codec: str, cut: Cut) -> None:
        self.bounds_s = [] if codec in SHORT_CODECS else [at for at in (cut.start_s, cut.end_s) if at is not None]
        self.last_s: Fraction | None = None
        self.misses_cut = False

    def see(self, packet: Packet) -> None:
        if not self.bounds_s or packet.pts is None:
            return
        time_s = packet.pts * packet.time_base
        if packet.duration:
            self.check(time_s, packet.duration * packet.time_base)
        elif self.last_s is not None:  # the one before lasted until now, and this one may last as long
            self.check(self.last_s, time_s - self.last_s)
            self.check(time_s, time_s - self.last_s)
        self.last_s = time_s

    def check(self, begin_s: Fraction, length_s: Fraction) -> None:
        self.misses_cut |= any(0 < bound_s - begin_s < length_s - MOST_OVERHANG_S for bound_s in self.bounds_s)
