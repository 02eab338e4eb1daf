"""The levels of a node's loggers. They can be changed while it runs, and are forgotten when it stops, as in Kafka.

A logger has the name of its module, such as `barnabas.broker.replicas.replica_manager`. Without a level of its own, it
inherits the level of the nearest package around it, and finally that of `root`.
"""

from __future__ import annotations

from typing import Final

ROOT: Final = "root"
LEVELS: Final = {"TRACE": 5, "DEBUG": 10, "INFO": 20, "WARN": 30, "ERROR": 40, "FATAL": 50}
"""Kafka's names. Barnabas has no TRACE events."""


class LogLevels:
    """Decides whether an event is written."""

    def __init__(self) -> None:
        self.names: Final = {ROOT}
        """All loggers, and the packages around them."""
        self._own: dict[str, str] = {ROOT: "INFO"}
        self._numbers: dict[str, int] = {}

    def add(self, name: str) -> None:
        while name:
            self.names.add(name)
            name = name.rpartition(".")[0]

    def start(self, root: str) -> None:
        """Reset all loggers to this level."""
        self._own = {ROOT: root}
        self._numbers.clear()

    def set(self, name: str, level: str | None) -> None:
        """Give a logger a level, one of `LEVELS`. None removes the logger's own level, but `root` must have one."""
        if level is not None:
            self._own[name] = level
        elif name != ROOT:
            self._own.pop(name, None)
        self._numbers.clear()

    def level_of(self, name: str) -> str:
        """The effective level of a logger."""
        while name not in self._own:
            name = name.rpartition(".")[0] or ROOT
        return self._own[name]

    def allows(self, name: str, level: int) -> bool:
        """Whether events of this level are written."""
        least = self._numbers.get(name)
        if least is None:
            least = self._numbers[name] = LEVELS[self.level_of(name)]
        return level >= least
