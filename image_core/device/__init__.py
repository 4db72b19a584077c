"""Plan the use of the hardware: device and precision, memory, worker threads, transfers."""
