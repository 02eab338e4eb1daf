"""What is installed, for programs; it costs nothing until it is asked for."""

from __future__ import annotations

import re
import subprocess
import sys
import tomllib
from importlib.metadata import version
from pathlib import Path

import pytest

import barnabas

ROOT = Path(__file__).parents[2]


def test_it_is_that_of_the_installed_package() -> None:
    assert barnabas.__version__ == version("barnabas")
    with pytest.raises(AttributeError, match="module 'barnabas' has no attribute 'version'"):
        barnabas.version  # noqa: B018


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="no checkout")
def test_it_grows_with_each_commit() -> None:
    """Where there are no tags or only the last commit, and in an archive that git makes."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    describe = project["tool"]["setuptools_scm"]["git_describe_command"].split()
    archive = ["git", "archive", "--format=tar", "HEAD", ".git_archival.txt"]
    for command in (describe, archive):
        said = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout.decode(errors="replace")
        assert re.search(r"\b\d+\.\d+\.0-1\d{9}-g[0-9a-f]{7,}\s", said)


@pytest.mark.parametrize(
    ("file", "before"),
    [
        ("pyproject.toml", 'fallback_version = "'),
        ("pyproject.toml", "--format="),
        (".git_archival.txt", "describe-name: "),
        ("deploy/kubernetes/Chart.yaml", "version: "),
        ("deploy/kubernetes/Chart.yaml", 'appVersion: "'),
    ],
)
def test_it_begins_with_the_newest_release_of_the_changelog(file, before):
    newest = re.search(r"^## (.*)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[1]
    assert f"{before}{newest}.0" in (ROOT / file).read_text()


def test_nobody_pays_for_it_at_start() -> None:
    script = "import sys, barnabas.client; print('importlib.metadata' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "False"
