"""Shared by the handlers of share groups."""

from __future__ import annotations

from barnabas.protocol.errors import ErrorCode, WireError


def check_group(group_id: str) -> None:
    """Raises `WireError` if there can be no share group with this id."""
    if not group_id:
        raise WireError(ErrorCode.INVALID_GROUP_ID)
