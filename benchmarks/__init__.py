"""Measure quality and speed, with the same settings of libraries as the commands have."""

from image_core.device.own_process import configure_libraries

configure_libraries()
