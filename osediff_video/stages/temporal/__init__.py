"""Reduce the flicker of generated detail; docs/method.md has the equations."""
