"""Make the segments of one job in several processes on this machine."""
