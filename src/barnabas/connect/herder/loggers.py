"""The levels of the worker's loggers, as the REST API shows and changes them."""

from __future__ import annotations

import time
from typing import Any, Final

from barnabas.connect.herder.refusals import Forbidden, NotFound
from barnabas.runtime.log_levels import LEVELS, ROOT
from barnabas.runtime.logging import can_change_levels, levels


class Loggers:
    def __init__(self) -> None:
        self._changed_at: Final[dict[str, int]] = {}

    def all(self) -> dict[str, dict[str, Any]]:
        return {
            name: {"level": levels.level_of(name), "last_modified": self._changed_at.get(name)}
            for name in sorted(levels.names | self._changed_at.keys())
        }

    def check(self, level: str) -> None:
        if level not in LEVELS:
            raise NotFound(f"invalid log level '{level}'.")
        if not can_change_levels():
            raise Forbidden("This worker runs inside another program, which decides what is logged.")

    def set(self, namespace: str, level: str) -> list[str]:
        """Give the level to a logger and all below it. Returns the names of those that had another one."""
        self.check(level)
        known = self.all()
        below = [name for name in known if namespace == ROOT or name.startswith(f"{namespace}.")]
        names = sorted({namespace, *below})
        changed = [name for name in names if name not in known or known[name]["level"] != level]
        for name in names:
            levels.set(name, level)
        self._changed_at.update(dict.fromkeys(changed, round(1000 * time.time())))
        return changed
