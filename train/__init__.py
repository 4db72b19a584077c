"""Train the generator: data, losses, networks and the loop."""

import image_core  # noqa: F401 - makes the former module paths importable
