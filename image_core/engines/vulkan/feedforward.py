"""Write Compact (SRVGGNet) and SPAN for ncnn. Needs no torch."""

import math
from collections.abc import Sequence

import numpy as np

from image_core.engines.vulkan.graph import GraphWriter
from image_core.kernel.feedforward import SPAN_BLOCKS, SPAN_MEAN, SPAN_RANGE, Conv, Feedforward, Span


def write_feedforward(network: Feedforward, convs: Sequence[Conv]) -> GraphWriter:
    """Write what a network of the kernel computes, for (3, H, W) in [-1, 1], without the final clamp."""
    graph = GraphWriter()
    image = graph.times(graph.add(graph.given(0), 1), 0.5)
    if isinstance(network, Span):
        result = write_span(graph, image, convs, network.normalized)
    else:
        result = write_srvgg(graph, image, convs)
    graph.add(graph.times(result, 2), -1)
    return graph


def write_srvgg(graph: GraphWriter, image: str, convs: Sequence[Conv]) -> str:
    """Add the layers of a Compact, for images in [0, 1]."""
    x = image
    for conv in convs[:-1]:
        assert conv.slopes is not None
        x = graph.conv(x, conv.weight, conv.bias)
        graph.stored(conv.slopes)
        x = graph.layer("PReLU", x, settings={0: len(conv.slopes)})
    x = write_output(graph, x, convs[-1])
    return graph.add(x, graph.resize_like(image, x))


def write_span(graph: GraphWriter, image: str, convs: Sequence[Conv], normalized: bool = False) -> str:
    """Add the layers of a SPAN, for images in [0, 1]."""
    remaining = iter(convs)

    def convolve(x: str) -> str:
        conv = next(remaining)
        return graph.conv(x, conv.weight, conv.bias)

    if normalized:
        gain = SPAN_RANGE * np.eye(3, dtype=np.float32)
        image = graph.conv(image, gain[..., None, None], -gain @ np.array(SPAN_MEAN, np.float32))
    outputs = [convolve(image)]
    for _ in range(SPAN_BLOCKS):
        inner = graph.silu(convolve(outputs[-1]))
        x = convolve(graph.silu(convolve(inner)))
        gate = graph.add(graph.layer("Sigmoid", x), -0.5)
        outputs.append(graph.times(graph.add(x, outputs[-1]), gate))
    joined = graph.layer("Concat", outputs[0], convolve(outputs[-1]), outputs[1], inner)
    return write_output(graph, convolve(joined), convs[-1])


def write_output(graph: GraphWriter, x: str, conv: Conv) -> str:
    return graph.from_blocks(graph.conv(x, conv.weight, conv.bias), math.isqrt(len(conv.bias) // 3))
