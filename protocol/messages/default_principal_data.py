"""DefaultPrincipalData. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message


class DefaultPrincipalData(Message, kw_only=True):
    """DefaultPrincipalData: version 0, flexible from 0."""

    type: str = ""
    name: str = ""
    token_authenticated: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("type", "string", (0, 32767), None, None, -1, "", False, True),
        ("name", "string", (0, 32767), None, None, -1, "", False, True),
        ("token_authenticated", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "DefaultPrincipalData"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
