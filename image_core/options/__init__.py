"""Declare the settings of a model, and check them against what it can do. Standard library only."""
