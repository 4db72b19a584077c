"""Train the auxiliary networks: deinterlacer, frame interpolation, damage estimators, text and face detectors."""
