"""Cuts a script into its statements, without parsing them."""

from __future__ import annotations

import msgspec

from barnabas.sql.language.tokens import Word, scan


class Piece(msgspec.Struct, frozen=True):
    """The text of one statement with its semicolon, and where it starts in its script."""

    text: str
    line: int = 1
    column: int = 1


def split(script: str) -> list[Piece]:
    """The statements of a script. The last one needs no semicolon. Comments between statements are left out."""
    pieces: list[Piece] = []
    parts: list[Word] = []

    def finish() -> None:
        while parts and parts[-1].kind == "SPACE":
            parts.pop()
        if parts and parts[0].text != ";":
            pieces.append(Piece("".join(part.text for part in parts), parts[0].line, parts[0].column))
        parts.clear()

    for word in scan(script):
        if parts or word.kind != "SPACE":
            parts.append(word)
        if word.text == ";":
            finish()
    finish()
    return pieces


def is_complete(script: str) -> bool:
    """Says whether the text ends outside a statement, so that a shell need not wait for more."""
    last = ";"
    for word in scan(script):
        if word.kind != "SPACE":
            last = word.text
    return last == ";"
