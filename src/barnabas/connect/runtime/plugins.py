"""Finds a plugin's class by the name in a configuration.

Only the built-in table and the entry points of the group `barnabas.connect` count. A name in a configuration is never
imported, so whoever may create connectors cannot run other code. A module is imported when a plugin is first used.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from functools import cache, cached_property
from importlib import import_module, metadata
from typing import Any, Final

from msgspec.structs import replace

from barnabas.connect.api import Converter, Plugin, Predicate, Sink, Source, Transform
from barnabas.connect.runtime.builtin import BUILTIN, Entry, Kind
from barnabas.installation import install_command
from barnabas.runtime.logging import get_logger

ENTRY_POINTS: Final = "barnabas.connect"
CONNECTORS: Final[tuple[Kind, ...]] = ("source", "sink")

_log: Final = get_logger(__name__)
_BASES: Final[Mapping[Kind, type]] = {
    "source": Source,
    "sink": Sink,
    "converter": Converter,
    "transformation": Transform,
    "predicate": Predicate,
}
_JAVAS_WORKERS: Final = "docs/connect/java-workers.md"
_SUFFIXES: Final = ("Connector", "Converter", "Transformation", "Predicate")


class PluginError(ValueError):
    """There is no such plugin, or it cannot be loaded."""


class Plugins:
    def __init__(self, classes: Mapping[str, type[Plugin[Any]]] | None = None) -> None:
        """`classes`: more plugins by name, for a program or a test that has them at hand."""
        self._classes: Final = dict(classes or {})
        self._given: Final = [_entry_of(name, plugin, None) for name, plugin in self._classes.items()]
        self._broken: Final[dict[str, str]] = {}

    def all(self) -> list[Entry]:
        """Every plugin, with its version. This imports those of other packages, to learn their kinds."""
        return [_with_version(entry) for entry in (*self._given, *BUILTIN, *self._installed)]

    def find(self, name: str, *kinds: Kind) -> Entry:
        """The plugin of this name or alias, among these kinds, by default all. Raises PluginError."""
        name = name.strip()
        for entry in self._entries(kinds):
            if name in _names(entry):
                return _with_version(entry)
        for broken, reason in self._broken.items():
            if name in _spellings(broken):
                raise PluginError(f"{broken} is installed, but cannot be loaded: {reason}")
        names = [each for entry in self._entries(kinds) for each in _names(entry)]
        halves = [each for each in (f"{name}$Value", f"{name}$Key") if each in names]
        # Long packages alone would make MongoDB's connector look like MariaDB's.
        names = [each for each in names if get_close_matches(_stem(name), [_stem(each)], 1, 0.7)]
        nearest = " or ".join(halves or get_close_matches(name, names, 1, 0.8))
        nearest = nearest and f"; did you mean {nearest}?"
        if name.endswith(".iceberg.connect.transforms.DebeziumTransform"):
            nearest = (
                ". The Iceberg sink needs no transform for Debezium's events: "
                "remove it and iceberg.tables.cdc-field, and set iceberg.tables.upsert-mode-enabled=true"
            )
        if kinds and set(kinds) <= set(CONNECTORS):
            nearest = f"{nearest or '.'} Java's workers can run other connectors beside ours: see {_JAVAS_WORKERS}"
        what = "Connector" if kinds == CONNECTORS else kinds[0].capitalize() if kinds else "a plugin"
        raise PluginError(f"Failed to find any class that implements {what} and which name matches {name}{nearest}")

    def load(self, name: str, *kinds: Kind) -> type[Any]:
        """The class of the plugin that `find` finds."""
        entry = self.find(name, *kinds)
        if entry.name in self._classes:
            return self._classes[entry.name]
        module, _, attribute = entry.target.partition(":")
        try:
            plugin: type[Any] = getattr(import_module(module, "barnabas.connect"), attribute)
        except ModuleNotFoundError as error:
            raise PluginError(f"{name} needs {error.name}: {install_command(entry.extra)}") from None
        self._classes[entry.name] = plugin
        return plugin

    def is_loaded(self, name: str) -> bool:
        """Whether `load` would import nothing."""
        try:
            return self.find(name).name in self._classes
        except PluginError:
            return False

    def _entries(self, kinds: tuple[Kind, ...]) -> Iterator[Entry]:
        yield from (entry for entry in (*self._given, *BUILTIN) if not kinds or entry.kind in kinds)
        yield from (entry for entry in self._installed if not kinds or entry.kind in kinds)

    @cached_property
    def _installed(self) -> list[Entry]:
        entries = []
        for point in metadata.entry_points(group=ENTRY_POINTS):
            try:
                plugin = point.load()
                entries.append(_entry_of(point.name, plugin, point.dist.version if point.dist else None))
            except (Exception, SystemExit) as error:  # noqa: BLE001 - `find` reports it, and the others still work
                self._broken[point.name] = repr(error)
                _log.warning("a plugin cannot be loaded", plugin=point.name, error=repr(error))
            else:
                self._classes.setdefault(point.name, plugin)
        return entries


def _entry_of(name: str, plugin: type, version: str | None) -> Entry:
    for kind, base in _BASES.items():
        if isinstance(plugin, type) and issubclass(plugin, base):
            target = f"{plugin.__module__}:{plugin.__qualname__}"
            return Entry(kind, name, target, version=getattr(plugin, "version", None) or version or "undefined")
    raise PluginError(f"{plugin!r} is not a Source, Sink, Converter, Transform or Predicate")


def _names(entry: Entry) -> set[str]:
    return {*_spellings(entry.name), *entry.aliases}


def _spellings(name: str) -> set[str]:
    short = name.rpartition(".")[2]
    return {name, short, *(short.removesuffix(suffix) for suffix in _SUFFIXES)} - {""}


def _stem(name: str) -> str:
    return name.rpartition(".")[2].removesuffix("Connector").lower()


def _with_version(entry: Entry) -> Entry:
    return entry if entry.version else replace(entry, version=_own_version())


@cache
def _own_version() -> str:
    return metadata.version("barnabas")
