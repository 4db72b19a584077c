"""Define the networks other than the OSEDiff generator, and read their weights."""
