"""Make training data for the compact network: short shots, halved and passed through real video encoders."""
