"""Whether the packages that the bridge needs are installed."""

from __future__ import annotations

from importlib.util import find_spec

from barnabas.installation import install_command


def missing_extra() -> str | None:
    """The line that says what to install, if the bridge cannot run."""
    if all(map(find_spec, ("starlette", "hypercorn", "fastavro", "regex"))):
        return None
    return f"the bridge needs an extra: {install_command('bridge')}"
