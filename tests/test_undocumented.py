"""What we use of libraries beyond their documentation is there; where it is not, the version that lacks it is named."""

from importlib import import_module, metadata
from inspect import signature
from operator import attrgetter

import pytest

USED = {
    ("accelerate", "accelerate.state", "AcceleratorState._reset_state"): {"reset_partial_state"},
    ("diffusers", "diffusers.loaders.single_file_utils", "convert_ldm_unet_checkpoint"): {"checkpoint", "config"},
    ("diffusers", "diffusers.loaders.single_file_utils", "convert_ldm_vae_checkpoint"): {"checkpoint", "config"},
    ("huggingface_hub", "huggingface_hub.file_download", "http_get"): {
        "resume_size",
        "headers",
        "expected_size",
        "displayed_filename",
    },
    ("pillow", "PIL.TiffImagePlugin", "ImageFileDirectory_v2"): {"prefix"},
    ("torch", "torch", "ops.mkldnn._linear_pointwise"): set(),
    ("torch", "torch", "ops.mkldnn._reorder_linear_weight"): set(),
}


@pytest.mark.parametrize(("library", "module", "name"), USED)
def test_it_is_there(library, module, name):
    version = metadata.version(library)
    try:
        found = attrgetter(name)(import_module(module))
    except (ImportError, AttributeError) as error:
        pytest.fail(f"{library} {version} lacks {module}.{name}: {error}")
    wanted = USED[library, module, name]
    lacking = wanted and wanted - signature(found).parameters.keys()  # what is written in C has no signature
    assert not lacking, f"{library} {version}: {module}.{name} takes no {lacking}"


def test_ray_knows_the_address_and_the_bound_of_streams_that_we_give():
    """A third option that it cannot know shows that it looks at them at all."""
    ray = pytest.importorskip("ray", reason="the extra cluster is not installed")
    with pytest.raises(RuntimeError, match=r"Unknown keyword argument\(s\): of_no_release$"):
        ray.init(_node_ip_address="127.0.0.1", of_no_release=1)

    @ray.remote
    def make():
        yield

    bound = {"num_returns": "streaming", "_generator_backpressure_num_objects": 2}
    make.options(**bound)
    with pytest.raises(ValueError, match="of_no_release"):
        make.options(**bound, of_no_release=2)
