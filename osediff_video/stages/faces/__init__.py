"""Find faces, restore them and blend their detail into the upscaled picture: `--faces`."""
