"""List and download models, and check that one gives a plausible picture on this machine."""
