"""Convert the bundles that earlier releases stored to the current form."""
