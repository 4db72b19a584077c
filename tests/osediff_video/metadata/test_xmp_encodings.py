"""XMP in UTF-16 or UTF-32 gets the same geometry as in UTF-8, and keeps its encoding."""

import pytest

from osediff_video.metadata.xmp_geometry import ORIENTATIONS, read_orientation, resize_xmp, turn_xmp

PACKET = '<x:xmpmeta><rdf:Description tiff:Orientation="{}" tiff:ImageWidth="{}" dc:title="Köln"/></x:xmpmeta>'


@pytest.mark.parametrize("codec", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
@pytest.mark.parametrize("mark", ["", "\ufeff"])
def test_geometry_follows_the_picture(codec, mark):
    packet = (mark + PACKET.format(3, 40)).encode(codec)
    assert read_orientation(packet) == 3
    changed = resize_xmp(turn_xmp(packet, ORIENTATIONS[3], (40, 30)), (80, 60), (2, 2))
    assert changed.decode(codec) == mark + PACKET.format(1, 80)


def test_a_packet_that_does_not_decode_stays():
    packet = PACKET.format(3, 40).encode("utf-16-le")[:-1]
    assert resize_xmp(packet, (80, 60), (2, 2)) == packet
