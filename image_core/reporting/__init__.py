"""Report activity and remarks to a caller, and pass the exceptions of its callbacks through."""
