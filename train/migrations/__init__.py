"""Keep the recipes, recipe keys and commands of earlier releases running."""
