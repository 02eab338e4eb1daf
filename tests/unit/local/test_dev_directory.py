"""The directory of `barnabas dev`: out of git's sight where it is ours alone."""

from __future__ import annotations

from pathlib import Path

from barnabas.local.layout import make_directory


def ignored(directory: Path) -> bool:
    make_directory(directory)
    file = directory / ".gitignore"
    return file.exists() and file.read_text().splitlines()[-1] == "*"


def test_a_new_one_ignores_itself(tmp_path: Path) -> None:
    assert ignored(tmp_path / "a" / "cluster")
    assert ignored(tmp_path / "a" / "cluster")


def test_one_of_the_default_name_is_ours(tmp_path: Path) -> None:
    (tmp_path / ".barnabas").mkdir()
    assert ignored(tmp_path / ".barnabas")


def test_a_project_is_left_alone(tmp_path: Path) -> None:
    assert not ignored(tmp_path)
    own = tmp_path / ".barnabas" / ".gitignore"
    own.parent.mkdir()
    own.write_text("data\n")
    assert not ignored(own.parent)
