"""Keeps connectors to the files that the worker's own file allows."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from barnabas.connect.api import FatalError
from barnabas.connect.clients.guards import ALLOWED_PATHS
from barnabas.connect.runtime.settings import DENIED_PATHS
from barnabas.service.access.owners import ADMINISTER


class AllowedPaths:
    def __init__(self, roots: Iterable[str], denied: Iterable[str] = ()) -> None:
        self._denied: Final = [os.path.abspath(path) for path in denied]
        self._roots: Final = [os.path.abspath(root) for root in roots]

    def real(self, path: Path) -> Path:
        """The path without links. Raises FatalError unless it is allowed, whether or not it exists."""
        real = Path(os.path.realpath(path))
        if not any(real.is_relative_to(os.path.realpath(root)) for root in self._roots):
            raise FatalError(f"{path} is not in a folder that the worker's {ALLOWED_PATHS} allows")
        if any(_folded(real).is_relative_to(_folded(path)) for path in self._denied):
            raise FatalError(f"the worker's {DENIED_PATHS} keeps connectors from {path}")
        return real

    def whole(self, folder: Path) -> Path:
        """Like `real`, and nothing in the folder may be denied."""
        real = self.real(folder)
        if any(_folded(path).is_relative_to(_folded(real)) for path in self._denied):
            raise FatalError(f"the worker's {DENIED_PATHS} keeps connectors from a part of {folder}")
        return real


def _folded(path: str | Path) -> Path:
    """Some file systems, as on macOS, ignore case."""
    return Path(os.path.realpath(path).casefold())


class _Nowhere(AllowedPaths):
    def real(self, path: Path) -> Path:
        raise FatalError(f"only a user with {ADMINISTER} may use the worker's files")


NOWHERE: Final = _Nowhere([])
EVERYWHERE: Final = AllowedPaths(["/"])
