"""Say how the present thread uses a CUDA GPU. Imports no torch."""

from contextvars import ContextVar
from typing import Any

from image_core.step import Array

GRAPHS = ContextVar[Any]("graphs", default=None)
"""The `Graphs` of the running video. Without them, steps run operation by operation."""

CHECKSUMS = ContextVar[list[Array] | None]("checksums", default=None)
"""Collects the sums of the networks' results, to be checked for NaN later. Without it, a check waits for the device."""

CONSTANTS = ContextVar[list[Array] | None]("constants", default=None)
"""Collects what a graph that is being captured reads besides its inputs."""
