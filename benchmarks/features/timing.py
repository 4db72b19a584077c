"""Measure the wall time and the CPU time of some work."""

import resource
import time
from collections.abc import Callable
from typing import NamedTuple


class Times(NamedTuple):
    wall_s: float
    cpu_s: float


def count_children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(work: Callable[[], object], count_cpu_s: Callable[[], float] = count_children_cpu_s) -> Times:
    cpu_s = count_cpu_s()
    began = time.perf_counter()
    work()
    return Times(time.perf_counter() - began, count_cpu_s() - cpu_s)
