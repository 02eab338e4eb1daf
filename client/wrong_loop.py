"""Errors for a client that is used in the wrong kind of program. Each names the client to use instead."""

from __future__ import annotations

from typing import TYPE_CHECKING, NoReturn

import trio

from barnabas.client.errors import ConfigurationError


def check_trio() -> None:
    """Raise ConfigurationError unless trio runs the caller."""
    if not trio.lowlevel.in_trio_task():
        raise ConfigurationError("this client is for trio: under asyncio, import it from barnabas.client.aio")


class TrioClient:
    """Explains a `with` that lacks its `async`. Type checkers do not see these methods, so they still report it."""

    if not TYPE_CHECKING:

        def __enter__(self) -> NoReturn:
            name = type(self).__name__
            raise TypeError(f"this {name} needs `async with` under trio: for plain code, use barnabas.client.blocking")

        def __exit__(self, *error: object) -> None:
            """Python looks for this before it calls `__enter__`."""
