"""The entries of a Secret as text."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Mapping
from typing import Any, TypeAlias

Secret: TypeAlias = Mapping[str, Any]


def entries(secret: Secret | None) -> dict[str, str]:
    """A missing Secret has no entries."""
    data: Mapping[str, str] = (secret.get("data") if secret else None) or {}
    return {name: b64decode(value).decode(errors="replace") for name, value in data.items()}


def encoded(texts: Mapping[str, str]) -> dict[str, str]:
    """The `data` of a Secret with these entries."""
    return {name: b64encode(text.encode()).decode() for name, text in texts.items()}
