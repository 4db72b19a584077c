"""Read values of PyAV's objects as the types that this package computes with."""

from fractions import Fraction

from av.codec.context import CodecContext
from av.packet import Packet
from av.rational import AVRational
from av.stream import Stream


def read_rational(value: AVRational | Fraction) -> Fraction:
    """Return an exact number; 0 for one that is unset. Arithmetic on two AVRationals rounds to 32 bits."""
    return Fraction(value.numerator, value.denominator) if value else Fraction(0)


def get_stream(packet: Packet) -> Stream:
    """Return the stream of a packet that was demuxed, or is ready to be muxed."""
    assert packet.stream is not None
    return packet.stream


def get_context(stream: Stream) -> CodecContext:
    """Return the codec context of a stream whose codec FFmpeg knows."""
    assert stream.codec_context is not None
    return stream.codec_context
