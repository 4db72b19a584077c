"""Read and check an ONNX file before a runtime sees it."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from image_core.device.installation import import_complaint
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.kernel.feedforward import Conv
from image_core.storage.tensors import refuse_stand_ins

MOST_BYTES = 2 << 30
"""The limit of protobuf."""
DTYPES = {1: "float32", 10: "float16"}
"""By ONNX's number of the type."""


@dataclass(frozen=True)
class Graph:
    """Hold a model and its input. size: the height and the width that it demands; None where one is free.

    scale: where the widths of input and output are both stated.
    """

    content: bytes
    input: str
    dtype: str
    size: tuple[int | None, int | None]
    scale: int | None
    convs: list[Conv]


def read_graph(path: Path) -> Graph:
    """Read a model with one input of RGB images. Raises CheckpointError, or ModelNotFoundError without the extra."""
    try:
        import onnx
        from google.protobuf.message import DecodeError
    except ImportError as error:
        raise ModelNotFoundError(f"{path}: {import_complaint(error, 'onnx')}") from error
    refuse_stand_ins(path)
    try:
        content = path.read_bytes() if path.stat().st_size < MOST_BYTES else b""
        model = onnx.load_model_from_string(content)
    except (DecodeError, OSError) as error:
        raise CheckpointError(f"{path}: not an ONNX model, or cut short; download it again") from error
    if not model.graph.node or not model.graph.output:
        raise CheckpointError(f"{path}: not an ONNX model: it holds no graph")
    if any(tensor.data_location == tensor.EXTERNAL for tensor in tensors_in(model)):
        raise CheckpointError(f"{path}: keeps its weights in other files (external data); export it as a single file")
    stored = {tensor.name for tensor in model.graph.initializer}
    inputs = [one for one in model.graph.input if one.name not in stored]
    types = [one.type.tensor_type for one in inputs]
    shapes = [[dim.dim_value if dim.dim_value > 0 else None for dim in one.shape.dim] for one in types]
    is_image = len(shapes) == 1 and len(shapes[0]) == 4 and shapes[0][0] in (1, None) and shapes[0][1] in (3, None)
    if not is_image or shapes[0][3] == 3 or types[0].elem_type not in DTYPES:
        found = "; ".join(" ".join(onnx.helper.printable_value_info(one).split())[:80] for one in inputs[:4])
        raise CheckpointError(
            f"{path}: takes {found or 'no input'}; expected one input, 1 x 3 x height x width in float32 or float16"
        )
    (height, width), written = shapes[0][2:], model.graph.output[0].type.tensor_type.shape.dim
    scale = written[3].dim_value // width if width and len(written) == 4 and written[3].dim_value >= width else None
    return Graph(content, inputs[0].name, DTYPES[types[0].elem_type], (height, width), scale, convs_in(model.graph))


def tensors_in(message: Any) -> Iterator[Any]:
    """Yield every tensor of a protobuf message: those of attributes, subgraphs and functions too."""
    if message.DESCRIPTOR.name == "TensorProto":
        yield message
        return
    for field, value in message.ListFields():
        if field.message_type is not None:
            for child in [value] if hasattr(value, "ListFields") else value:
                yield from tensors_in(child)


def convs_in(graph: Any) -> list[Conv]:
    """Return the convolutions in order, each with the slopes of its PReLU; nothing unless all weights are stored."""
    from onnx.numpy_helper import to_array

    stored = {tensor.name: tensor for tensor in graph.initializer}
    convs: list[Conv] = []
    try:
        for node in graph.node:
            if node.op_type == "Constant":
                stored[node.output[0]] = node.attribute[0].t
            elif node.op_type in ("Identity", "Cast", "Unsqueeze") and node.input[0] in stored:
                stored[node.output[0]] = stored[node.input[0]]
            elif node.op_type == "Conv":
                convs.append(Conv(*(to_array(stored[node.input[n]]).astype(np.float32) for n in (1, 2))))
            elif node.op_type == "PRelu":
                convs[-1] = convs[-1]._replace(slopes=to_array(stored[node.input[1]]).astype(np.float32).ravel())
    except LookupError, TypeError, ValueError:
        return []
    return convs
