"""Manage the hardware: device and precision, memory, worker threads, transfers."""
