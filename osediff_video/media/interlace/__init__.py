"""Follow the fields of a video frame by frame: measure how they fit, decide what they are, and make frames."""
