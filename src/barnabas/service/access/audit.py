"""The audit log: who has asked a service for which change."""

from __future__ import annotations

from barnabas.runtime.logging import get_logger

_log = get_logger("barnabas.access")


def audit(service: str, user: str | None, action: str, **details: object) -> None:
    """No argument may hold a config or a record, which can have secrets."""
    _log.always("audit", service=service, user=user, action=action, **details)
