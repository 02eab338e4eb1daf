"""Earlier releases, from their commits, so the clone must have the history.

They need no installation. Processes of their own find the sources by PYTHONPATH. In a process that also runs this
release, the packages are called `barnabas_COMMIT`. Their modules have the paths that they had in that release.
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

PREVIOUS_COMMIT: Final = "2dcf858d8"
"""The only release that may run beside this one. The others only write data for it to open."""
FIFTH_COMMIT: Final = "301fa451"
"""Its clusters have `barnabas.version` 1."""
FOURTH_COMMIT: Final = "6f267224"
"""Its replicas may dispute a start that they have from an earlier release."""
THIRD_COMMIT: Final = "83a94840"
"""Its files have no checksums."""
REPOSITORY: Final = Path(__file__).parents[3]

_NAME: Final = re.compile(
    r"(\bfrom |\bimport "
    r'|(?:\b(?:files|find_spec|import_module|import_late)\(|\bmodule = |_make_handler, |\.LZ4: )f?")barnabas\b'
)
"""Where a module is named. The settings' names begin with `barnabas.` too, and stay."""


class NoHistory(Exception):
    """The repository does not have the commit of a release."""


def previous_sources(commit: str, directory: Path) -> Path:
    """The import path of a release, whose files go to `directory`."""
    try:
        archive = subprocess.run(
            ["git", "archive", commit, ":!tests", ":!docs", ":!deploy/container"],
            cwd=REPOSITORY,
            capture_output=True,
            check=False,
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
def before(commit: str, module: str) -> Any:
    """A module of an earlier release, such as `server.settings`. NoHistory if it cannot be had."""
    found = str(_renamed(commit))
    if found not in sys.path:
        sys.path.append(found)
    return import_module(f"barnabas_{commit}.{module}")


def _renamed(commit: str) -> Path:
    """The directory with the renamed packages. It is made once, and kept below `.barnabas`."""
    package = f"barnabas_{commit}"
    place = REPOSITORY / ".barnabas" / f"renamed-{commit}"
    if not place.exists():
        place.parent.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(dir=place.parent) as directory:
            sources = previous_sources(commit, Path(directory, "sources")) / "barnabas"
            packages = Path(directory, "packages")
            for file in _files(sources):
                target = packages / package / file.relative_to(sources)
                target.parent.mkdir(parents=True, exist_ok=True)
                content = file.read_bytes()
                if file.suffix == ".py":
                    content = _NAME.sub(rf"\1{package}", content.decode()).encode()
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
