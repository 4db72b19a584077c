"""Define the UNets of the small one-step models, in plain torch."""
