"""Declare and parse the settings of a video job. Standard library only."""
