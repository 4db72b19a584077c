"""Restore frames with the recurrent compact network."""
