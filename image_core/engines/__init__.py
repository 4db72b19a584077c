"""Run networks: `interface.py` defines what an engine offers, and each runtime has a file that implements it."""
