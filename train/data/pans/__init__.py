"""Make the samples of the stage "adversarial": short camera pans over an image, reduced by 4 and degraded."""
