"""Keep `from page.serve import serve` working for copies of examples/space.py up to 0.6.0. Nothing here imports it."""

import sys

from cli.web_ui import serve

sys.modules[f"{__name__}.serve"] = serve
