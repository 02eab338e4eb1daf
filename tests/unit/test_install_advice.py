"""The command that adds an extra fits the way in which Barnabas was installed, and never asks an index for Barnabas."""

from __future__ import annotations

import json
import re
import shlex
import sys
from importlib.metadata import PathDistribution
from pathlib import Path

import pytest

from barnabas import installation

ROOT = Path(__file__).parents[2]
METADATA = """Name: barnabas
Requires-Dist: trio>=0.30
Requires-Dist: lark>=1; extra == "sql"
Requires-Dist: barnabas[streams]; extra == "sql"
Requires-Dist: rocks<2; python_version < "3.15" and extra == "streams"
Requires-Dist: jinja2; extra == "console"
"""
PIP = [sys.executable, "-m", "pip", "install"]
UV = ["uv", "pip", "install", "--python", sys.executable]


@pytest.fixture
def advice(tmp_path, monkeypatch):
    def words(installer, origin):
        (tmp_path / "METADATA").write_text(METADATA)
        (tmp_path / "INSTALLER").write_text(f"{installer}\n")
        if origin is not None:
            (tmp_path / "direct_url.json").write_text(json.dumps(origin))
        monkeypatch.setattr("importlib.metadata.distribution", lambda _: PathDistribution(tmp_path))
        return shlex.split(installation.install_command("sql"))

    return words


@pytest.mark.parametrize(("installer", "program"), [("pip", PIP), ("uv", UV)])
def test_the_command_names_the_source(advice, tmp_path, installer, program):
    checkout, wheel = tmp_path / "my checkout", tmp_path / "barnabas-0.5-py3-none-any.whl"
    checkout.mkdir()
    wheel.touch()
    assert advice(installer, {"url": checkout.as_uri(), "dir_info": {}}) == [*program, f"{checkout}[sql]"]
    editable = {"url": checkout.as_uri(), "dir_info": {"editable": True}}
    assert advice(installer, editable) == [*program, "--editable", f"{checkout}[sql]"]
    assert advice(installer, {"url": wheel.as_uri(), "archive_info": {}}) == [*program, f"{wheel}[sql]"]
    git = {"url": "https://git.example/b.git", "vcs_info": {"vcs": "git", "commit_id": "1a2b"}}
    assert advice(installer, git) == [*program, "barnabas[sql] @ git+https://git.example/b.git@1a2b"]
    download = {"url": "https://files.example/b.whl", "archive_info": {}}
    assert advice(installer, download) == [*program, "barnabas[sql] @ https://files.example/b.whl"]


@pytest.mark.parametrize("origin", [None, {"url": "file:///gone/b.whl", "archive_info": {}}])
def test_without_the_source_it_names_the_extras_packages(advice, origin):
    assert advice("uv", origin) == [*UV, "lark>=1", 'rocks<2; python_version < "3.15"']


def test_the_image_has_no_installer(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "_IN_IMAGE", tmp_path)
    assert installation.install_command("sql") == "add sql to the build argument EXTRAS, and build the image again"


def test_no_message_or_page_asks_an_index_for_barnabas():
    files = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    for folder in ("src", "broker", "client", "controller", "deploy", "protocol"):
        files += (ROOT / folder).rglob("*.py")
    by_name = re.compile(r"""(pip install|uv add|tool install|Install) (-\S+ )*['"]?barnabas\b(?!\S* @)""")
    assert [str(file) for file in files if by_name.search(file.read_text())] == []
