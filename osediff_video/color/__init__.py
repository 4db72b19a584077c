"""Measure and correct the colour faults of old film and tape: fading and chroma delay."""
