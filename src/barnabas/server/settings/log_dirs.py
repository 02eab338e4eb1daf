"""Reads the log directories from a node's settings, and refuses those that must be mistakes."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Final

from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.storage.disk.folder_names import is_claimed

_NAMES: Final = ("log.dirs", "log.dir")


def own_log_directories(settings: Settings) -> list[str]:
    """The directories for the logs of topics: `log.dirs`, or else `log.dir`. SettingsError if neither names a
    directory.
    """
    directories = settings.list("log.dirs")
    if not directories and (settings.is_set("log.dir") or not settings.is_set("log.dirs")):
        directories = settings.list("log.dir")
    if not directories:
        name = next(name for name in _NAMES if settings.is_set(name))
        raise SettingsError([f"{settings.place(name)}: {name}: is empty; name the directory for the logs"])
    return directories


def log_directories(settings: Settings) -> list[str]:
    """A node's log directories, with the metadata log's first. Raises SettingsError if they cannot be used."""
    directories = own_log_directories(settings)
    first = settings.optional_str("metadata.log.dir") or directories[0]
    found = [first, *(path for path in directories if path != first)]
    if mistakes := _mistakes(found):
        place = settings.place(*_NAMES, "metadata.log.dir")
        raise SettingsError([f"{place}: log.dirs: {mistake}" for mistake in mistakes])
    return found


def _mistakes(directories: Sequence[str]) -> list[str]:
    """A directory must not occur twice, nor be inside another one under a name that a broker gives to its own
    folders.
    """
    found: list[str] = []
    real = [os.path.realpath(path) for path in directories]
    for number, (path, place) in enumerate(zip(directories, real, strict=True)):
        if place in real[:number]:
            found.append(f"{directories[real.index(place)]} and {path} are the same directory; name it once")
        for outer, outer_place in zip(directories, real, strict=True):
            inside = os.path.relpath(place, outer_place).split(os.sep)[0]
            if inside not in (os.curdir, os.pardir) and is_claimed(inside):
                found.append(
                    f"{path} is inside {outer}, where a folder called {inside} would be taken for a partition's; "
                    "move it, or give it another name"
                )
    return found
