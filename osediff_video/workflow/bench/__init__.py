"""Measure a model and this machine: size, whole runs beside those of others, and what is fastest here."""
