"""How long a video is does not decide how much memory it takes."""

import subprocess
import sys
from fractions import Fraction

import pytest

from tests.support.media_files import write_video

RUN = """
import resource, sys
from pathlib import Path
from osediff_video.options.encoding import Encoding
from tests.support.plain_resize import PlainResize
from tests.support.jobs import upscale_video

result = upscale_video(*map(Path, sys.argv[1:]), PlainResize(2), Encoding(preset="ultrafast"))
assert result.verification.ok
print(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="others count peaks in other units")
def test_memory_does_not_grow_with_the_length(tmp_path):
    """Frames that were kept, as small as they are, would take 34 MB more, their results four times as much."""
    peaks = []
    for count in (300, 4000):
        source = tmp_path / f"{count}.mkv"
        times = [40 * number for number in range(count)]
        write_video(source, times, time_base=Fraction(1, 1000), options={"preset": "ultrafast"}, sound_from=Fraction(0))
        command = [sys.executable, "-c", RUN, str(source), str(tmp_path / f"{count}.mp4")]
        peaks.append(float(subprocess.run(command, capture_output=True, text=True, check=True).stdout))
    assert peaks[1] - peaks[0] < 25
