"""Run one job: encode its missing segments, in one or several processes, and assemble the result."""
