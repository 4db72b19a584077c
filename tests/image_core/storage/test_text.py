"""Text files are UTF-8, and anything else gets one line that says so."""

from decimal import Decimal

import pytest

from image_core.errors import CheckpointError
from image_core.storage.json_file import read_json
from image_core.storage.text import MAX_BYTES, parse_toml, read_text

OTHER_FILES = {
    "utf-16": "a = 1\n".encode("utf-16"),
    "utf-16-le": "a = 1\n".encode("utf-16-le"),
    "utf-16-be": "a = 1\n".encode("utf-16-be"),
    "cp1252": "# Café\n".encode("cp1252"),
    "binary": bytes(range(256)),
}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_utf_8_is_read_with_any_line_ending(tmp_path, encoding):
    path = tmp_path / "a.txt"
    path.write_bytes("Café\r\nПривет\r表示\n".encode(encoding))
    assert read_text(path) == "Café\nПривет\n表示\n"


@pytest.mark.parametrize("data", OTHER_FILES.values(), ids=OTHER_FILES)
def test_anything_else_is_refused_with_the_remedy(tmp_path, data):
    path = tmp_path / "a.txt"
    path.write_bytes(data)
    with pytest.raises(ValueError, match="save it as UTF-8"):
        read_text(path)


def test_a_huge_file_is_refused(tmp_path):
    path = tmp_path / "a.txt"
    path.write_bytes(b"a" * (MAX_BYTES + 1))
    with pytest.raises(ValueError, match="longer than"):
        read_text(path)


@pytest.mark.parametrize(
    ("value", "cause"),
    [("9" * 5000, "digits"), ("1e" + "9" * 30, "digits"), ("[" * 3000, "nested"), ("?", "line 2")],
    ids=["integer", "exponent", "brackets", "syntax"],
)
def test_toml_that_cannot_be_parsed_is_a_value_error(value, cause):
    with pytest.raises(ValueError, match=cause):
        parse_toml(f"a = 1\nb = {value}", Decimal)


def test_json_is_read_in_its_own_encodings_only(tmp_path):
    path = tmp_path / "a.json"
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        path.write_bytes('["Café"]'.encode(encoding))
        assert read_json(path) == ["Café"]
    path.write_bytes('["Café"]'.encode("cp1252"))
    with pytest.raises(CheckpointError, match=r"a\.json.*save it as UTF-8"):
        read_json(path)
