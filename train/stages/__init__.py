"""Compute the losses of each kind of model; train/stage.py builds them."""
