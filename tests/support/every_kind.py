"""A model of every kind: the bundled ones, and the others with tiny random weights."""

import pytest

KIND_NAMES = (
    "none", "compact", "cascade", "lite", "community", "community-bundle", "onnx", "stable-diffusion", "dual-lora",
    "distilled", "seedvr2",
)  # fmt: skip


def write_pulled(folder, file):
    from image_core.bundle import new_bundle, write_config
    from image_core.models.community import read_model_file

    config = read_model_file(file).config
    with new_bundle(folder) as part:
        (part / "model.safetensors").write_bytes(file.read_bytes())
        (part / "model.json").write_text("{}")
        write_config(part, type(config)(**vars(config) | {"name": folder.name, "kind": "community-bundle"}))


@pytest.fixture(scope="session")
def models(tiny_bundle, tmp_path_factory):
    """What `--model` takes for each of `KIND_NAMES`."""
    from tests.support import community_models, seedvr2_files, tiny_lite, tiny_successors

    folder = tmp_path_factory.mktemp("kinds")
    files = {"community": folder / "mine.safetensors", "onnx": folder / "mine.onnx"}
    community_models.write_model(files["community"], community_models.compact(2))
    community_models.write_onnx(files["onnx"], community_models.compact(2))
    write_pulled(folder / "community-bundle", files["community"])
    tiny_lite.write_plain(folder / "lite")
    tiny_successors.write_pisa_sr(folder / "dual-lora", tiny_bundle.path)
    tiny_successors.write_adcsr(folder / "distilled")
    seedvr2_files.write_seedvr2(folder / "seedvr2")
    others = files | {"none": "none", "compact": "fast", "cascade": "lite", "stable-diffusion": tiny_bundle.path}
    return {kind: str(others.get(kind, folder / kind)) for kind in KIND_NAMES}
