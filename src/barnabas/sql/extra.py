"""Whether the packages that SQL needs are installed."""

from __future__ import annotations

from importlib.util import find_spec
from typing import Final

_PACKAGES: Final = ("lark", "prompt_toolkit", "starlette", "hypercorn", "fastavro", "regex")


def missing_extra() -> str | None:
    """The line that says what to install, if SQL cannot run."""
    if all(map(find_spec, _PACKAGES)):
        return None
    return "SQL needs an extra: pip install 'barnabas[sql]'"
