"""Whether the packages that a worker needs are installed."""

from __future__ import annotations

from importlib.util import find_spec


def missing_extra() -> str | None:
    """The line that says what to install, if a worker cannot run."""
    if all(map(find_spec, ("starlette", "hypercorn"))):
        return None
    return "a Connect worker needs an extra: pip install 'barnabas[connect]'"
