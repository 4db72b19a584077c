"""Make the comparisons of the README, the gallery and the model list of the web UI."""
