"""Load a compact network alone for the CPU, which needs no model and no engine."""

from image_core.device.installation import require_torch
from image_core.engines.compact_kernel import KernelDoubler
from image_core.engines.interface import Convolutions
from image_core.kernel.usable import shared_binding
from image_core.networks.compact.weights import CompactWeights


def load_cpu_convolutions(weights: CompactWeights, int16: bool = False) -> Convolutions:
    """Implement `Engine.load_convolutions`, with torch where there is no kernel. Raises ModelNotFoundError."""
    if binding := shared_binding():
        return KernelDoubler(weights, binding.with_int16() if int16 else binding).convolutions
    require_torch("deinterlacing on this CPU", "add --deinterlacer bwdif")
    from image_core.networks.compact.on_torch import build_network, wrap_for_arrays

    return wrap_for_arrays(build_network(weights))
