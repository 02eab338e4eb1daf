"""The `ssl_` settings of a client. Nodes and commands translate Kafka's `ssl.` settings to these."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, TypedDict

PEM_BEGIN: Final = re.compile(r"-BEGIN\s*([A-Z][A-Z0-9#\s]{0,60})-")
PEM_END: Final = re.compile(r"-END\s*[A-Z][A-Z0-9#\s]{0,60}-")


class TlsSettings(TypedDict, total=False):
    """`SecuritySettings` describes them."""

    ssl_cafile: str | None
    ssl_ca_password: str | None
    ssl_certfile: str | None
    ssl_keyfile: str | None
    ssl_key_password: str | None
    ssl_keystore_password: str | None
    ssl_check_hostname: bool
    ssl_cipher_suites: str | Sequence[str] | None
    ssl_enabled_protocols: str | Sequence[str] | None


class TlsMistake(ValueError):
    """A setting cannot be used. `reason` never has a password or a key."""

    def __init__(self, setting: str, reason: str) -> None:
        super().__init__(f"{setting}: {reason}")
        self.setting = setting
        self.reason = reason


def is_pem(value: str) -> bool:
    """Whether this is PEM text itself, and not the name of a file."""
    return "-----BEGIN " in value or bool(PEM_BEGIN.search(value) and PEM_END.search(value))


def names_in(value: str | Sequence[str] | None) -> list[str]:
    """The items of a list, or of a text with commas."""
    items = value.split(",") if isinstance(value, str) else value or ()
    return [name for item in items if (name := str(item).strip())]
