"""A text file that cannot be read gives one line with its name and the advice of `read_text`."""

import pytest

from image_core.errors import RecipeError
from train.data.files import caption, read_list
from train.data.shots.faces import read_faces
from train.data.shots.footage import draw_weights
from train.settings.read import load_recipe

READERS = {
    "recipe.toml": load_recipe,
    "list.txt": read_list,
    "fox.txt": lambda path: caption(path.with_suffix(".png")),
    "faces.csv": lambda path: read_faces(path.parent, path),
    "clips.csv": lambda path: draw_weights([path.with_name("a.mp4")]),
}


@pytest.mark.parametrize("name", READERS)
def test_a_file_that_is_not_utf_8_is_refused_in_one_line(name, tmp_path):
    path = tmp_path / name
    path.write_text("# été\n", encoding="utf-32")
    with pytest.raises(RecipeError, match=f"{name}.*UTF-8") as caught:
        READERS[name](path)
    assert "\n" not in str(caught.value)


def test_a_table_of_videos_needs_its_columns(tmp_path):
    (tmp_path / "clips.csv").write_text("file,origin\na.mp4,mine\n")
    with pytest.raises(RecipeError, match=r"clips\.csv.*source"):
        draw_weights([tmp_path / "a.mp4"])
