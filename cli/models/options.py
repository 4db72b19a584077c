"""Define the options that several `models` commands share."""

from pathlib import Path

import click

from cli.help import OUTPUT, option, together

HERE = click.Path(path_type=Path)
BUNDLE, PARTS = "Bundle", "Parts"

bundle_options = together([
    option(OUTPUT, "-o", "--output", type=HERE, help="Bundle to write.  [default: in the folder of your models]"),
    option(BUNDLE, "--merge", is_flag=True, help="Fold LoRA into the weights: one file less, no adapters left."),
    option(
        BUNDLE, "--prompt", "prompts", multiple=True, help="Prompt whose embedding is stored as well; repeatable.",
    ),
])  # fmt: skip
