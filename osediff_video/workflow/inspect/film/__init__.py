"""Detect flicker, dirt and shake in samples of a video, and choose the repairs."""
