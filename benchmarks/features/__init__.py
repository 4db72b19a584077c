"""Time every feature through the commands, Python and the web UI, beside the nearest FFmpeg filter or library."""
