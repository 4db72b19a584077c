"""Retired: the distillation of a light UNet. Bundles that have one still use it."""

if __name__ == "__main__":
    print("note: the light UNet's trainer is retired; the bundle is unchanged, and runs with its own UNet")  # noqa: T201
