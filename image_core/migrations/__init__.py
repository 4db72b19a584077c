"""Convert the bundles and jobs that earlier releases stored to today's form, where they are read."""
