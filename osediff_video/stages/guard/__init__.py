"""Correct what a result lacks or adds: the fidelity guard."""
