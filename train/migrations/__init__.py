"""Convert the recipes and training runs of earlier releases to today's form, where they are read."""
