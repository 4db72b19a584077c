"""Hold the stages of the chain, a file or folder each; chain.py puts them in order."""
