"""Hold the stages that prepare, run and follow the models. `osediff_video/chain.py` puts them in order."""
