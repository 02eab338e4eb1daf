"""The areas of the console, in the order of the navigation. A new area is a folder and a line here."""

from __future__ import annotations

from importlib import import_module
from typing import Final

from barnabas.console.frame import Area

MODULES: Final[tuple[str, ...]] = (
    "overview.area",
    "topics.area",
    "flow.area",
    "groups.area",
    "groups.queues",
    "streams.area",
    "sql.area",
    "connectors.area",
    "schemas.area",
    "records.area",
    "brokers.area",
    "transactions.area",
    "mirrors.area",
    "configs.area",
    "access.area",
)
"""Each has an `AREA`."""


def all_areas() -> list[Area]:
    """Import the areas."""
    return [import_module(f"barnabas.console.{name}").AREA for name in MODULES]
