"""Decode a video, mark its scenes and their damage, and run the chain over it."""
