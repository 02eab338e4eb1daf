"""The release before this one, from its commit, so the clone must have the history.

It needs no installation. Processes of their own find its sources by PYTHONPATH. In a process that also runs this
release, its packages are called `barnabas_before`.
"""

from __future__ import annotations

import io
import re
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any, Final

PREVIOUS_COMMIT: Final = "58406ff"
REPOSITORY: Final = Path(__file__).parents[3]
PACKAGE: Final = "barnabas_before"

_NAME: Final = re.compile(r'(\bfrom |\bimport |\bfiles\(f?"|\bimport_module\(f?"|\bmodule = f?")barnabas\b')
"""Where a module is named. The settings' names begin with `barnabas.` too, and stay."""


class NoHistory(Exception):
    """The repository does not have the commit of the previous release."""


def previous_sources(directory: Path) -> Path:
    """The import path of the previous release, whose files go to `directory`."""
    try:
        archive = subprocess.run(
            ["git", "archive", PREVIOUS_COMMIT, ":!tests", ":!docs"], cwd=REPOSITORY, capture_output=True, check=False
        )
    except FileNotFoundError as error:
        raise NoHistory(str(error)) from error
    if archive.returncode != 0:
        raise NoHistory(archive.stderr.decode(errors="replace").strip())
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extraction_filter = getattr(tarfile, "data_filter", lambda member, _: member)  # not in Python 3.11.2
        files.extractall(directory)
    sources = directory / "src"
    # Without this file Python prefers the installed package, wherever it stands in the path.
    (sources / "barnabas" / "__init__.py").touch()
    return sources


@cache
def before(module: str) -> Any:
    """A module of the previous release, such as `server.settings`. NoHistory if it cannot be had."""
    found = str(_renamed())
    if found not in sys.path:
        sys.path.append(found)
    return import_module(f"{PACKAGE}.{module}")


def _renamed() -> Path:
    """The directory with the renamed packages. It is made once, and kept below `.barnabas`."""
    place = REPOSITORY / ".barnabas" / f"release-{PREVIOUS_COMMIT}"
    if not place.exists():
        place.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(dir=place.parent) as directory:
            sources = previous_sources(Path(directory, "sources")) / "barnabas"
            packages = Path(directory, "packages")
            for file in _files(sources):
                target = packages / PACKAGE / file.relative_to(sources)
                target.parent.mkdir(parents=True, exist_ok=True)
                content = file.read_bytes()
                if file.suffix == ".py":
                    content = _NAME.sub(rf"\1{PACKAGE}", content.decode()).encode()
                target.write_bytes(content)
            try:
                packages.rename(place)
            except OSError:
                if not place.exists():  # otherwise another process was quicker
                    raise
    return place


def _files(sources: Path) -> Iterator[Path]:
    """All files of the packages, which are links to folders."""
    for package in sources.iterdir():
        yield from (file for file in (package.rglob("*") if package.is_dir() else [package]) if file.is_file())
