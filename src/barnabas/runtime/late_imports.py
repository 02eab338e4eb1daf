"""Imports a request's handler when the first such request comes.

Most nodes use few of their handlers. Importing all of them would cost a broker 65 ms and 3.5 MB at start.
"""

from __future__ import annotations

import sys
from importlib import import_module
from types import ModuleType

from barnabas.storage.disk.spare_descriptors import spares_given_up


def import_late(name: str) -> ModuleType:
    """Import the module. This works even when clients have used up all file descriptors."""
    known = sys.modules.get(name)
    if known is not None:
        return known
    with spares_given_up():
        return import_module(name)
