"""Reads and writes the text of the properties files that `barnabas secure` generates. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from barnabas.deploy.secure.plan import Plan
from barnabas.operations.errors import OperationError
from barnabas.runtime.settings.properties import parse_properties
from barnabas.runtime.settings.service_urls import SERVICE_URLS

_OWN_PART: Final = "# Put your own settings below this line. They are kept, and replace those above.\n"


def settings_in(text: str, file: Path) -> dict[str, str]:
    """Raises OperationError."""
    properties, malformed = parse_properties(text)
    if malformed:
        raise OperationError(f"{file}: {malformed[0].reason}")
    return {entry.name: entry.value.strip() for entry in properties}


def text_of(settings: Mapping[str, str]) -> str:
    escapes = str.maketrans({"\\": "\\\\", "\n": "\\n", "\r": "\\r"})
    return "".join(f"{name}={value.translate(escapes)}\n" for name, value in settings.items())


def service_text(settings: Mapping[str, str], before: str, file: Path) -> str:
    """Keeps the operator's part of the file's earlier text. Raises OperationError if it has no such part."""
    _, mark, own = before.partition(_OWN_PART)
    if before and not mark:
        raise OperationError(f"{file} was not written by `barnabas secure`, and would be lost: move it away")
    changed = settings_in(own, file)
    generated = text_of({name: value for name, value in settings.items() if name not in changed})
    return f"# `barnabas secure` writes this part anew when services change.\n{generated}\n{_OWN_PART}{own}"


def with_service_urls(client_text: str, plan: Plan) -> str:
    """A client's file that names the plan's services, and is otherwise the same."""
    urls = {SERVICE_URLS[role]: ",".join(plan.urls(role)) for role in plan.services}
    kept = [line for line in client_text.splitlines() if line.partition("=")[0].strip() not in SERVICE_URLS.values()]
    return "\n".join([*kept, text_of(urls)])
