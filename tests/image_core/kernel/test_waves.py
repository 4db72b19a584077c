"""Layers that run in bands give what they give one after the other."""

import time

import numpy as np
import pytest

from image_core.kernel.waves import Pass, run_passes


@pytest.mark.parametrize("threads", [2, 5, 128])
@pytest.mark.parametrize("rows", [2, 26, 134])
def test_threads_of_any_speed_share_two_buffers(rows, threads):
    def compute(threads):
        rng = np.random.default_rng(rows)
        buffers = rng.random((2, rows + 2))

        def make_pass(source, target, step):
            def sum_neighbours(first, last):
                time.sleep(rng.random() / 300)
                first, last = first * step, min(rows, last * step)
                target[first + 1 : last + 1] = source[first:last] + source[first + 2 : last + 2]

            return Pass(sum_neighbours, step)

        steps = enumerate([6, 2, 12, 12, 2, 6])
        run_passes([make_pass(buffers[n % 2], buffers[1 - n % 2], step) for n, step in steps], rows, threads)
        return buffers

    assert np.array_equal(compute(threads), compute(1))


@pytest.mark.parametrize("error", [KeyboardInterrupt, MemoryError])
def test_an_error_leaves_no_thread_waiting(error):
    def fail(first, _):
        time.sleep(0.01)
        if first == 0:
            raise error

    with pytest.raises(error):
        run_passes([Pass(fail, 6), Pass(lambda *_: None, 6)], 120, 4)
