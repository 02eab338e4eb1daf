"""The records of the command topic. Values are JSON, and a later release must read them all.

secret        what servers prove to each other when they forward a pull query
command/<n>   the statement with the number n. Numbers have no gaps, and no key is written twice.
"""

from __future__ import annotations

from typing import Final

import msgspec

from barnabas.service.access.owners import Owner
from barnabas.sql.catalog import PLAN_VERSION, Change
from barnabas.sql.errors import SqlError

SECRET_KEY: Final = b"secret"
COMMAND_PREFIX: Final = b"command/"
VERSION: Final = 2
"""The highest that this release reads. Only a command with `remedies` has it, so that no older server ignores them."""
_MARKS: Final = ("this.query.needs.barnabas.0.4", "this.query.needs.barnabas.0.5")
"""Releases 0.4 to 0.6 stored these among a query's properties. They are no settings."""


class Remedy(msgspec.Struct, frozen=True, omit_defaults=True):
    """What becomes of records that a query cannot process. `skipped` has topics, partitions and offsets."""

    skipped: tuple[tuple[str, int, int], ...] = ()
    dead_letters: str = ""

    def after(self, earlier: Remedy) -> Remedy:
        return Remedy((*earlier.skipped, *self.skipped), self.dead_letters or earlier.dead_letters)


class Launch(msgspec.Struct, frozen=True, omit_defaults=True):
    """How a query runs. `application` names its group, and begins the names of its internal topics.

    `starts` has a topic, a partition and an offset. Other partitions are read from their beginning.
    """

    application: str
    properties: dict[str, str] = {}
    starts: tuple[tuple[str, int, int], ...] = ()
    topic_configs: dict[str, str] = {}
    """For the topics that are created for it."""
    owner: Owner | None = None
    remedy: Remedy = Remedy()


class Command(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`id` is the one for the route /status. `token` tells two statements with the same text apart."""

    version: int
    number: int
    id: str
    token: str
    sql: str
    user: str | None = None
    change: Change
    launch: Launch | None = None
    """For the change's query."""
    paused: tuple[str, ...] = ()
    resumed: tuple[str, ...] = ()
    owners: dict[str, Owner | None] = {}
    """The new owners of queries, by their ids."""
    remedies: dict[str, Remedy] = {}
    """By the ids of queries. Each adds to those before it."""
    clears: bool = False
    """Whether it empties the catalog."""


class _Plan(msgspec.Struct):
    version: int = PLAN_VERSION


class _Change(msgspec.Struct):
    query: _Plan | None = None


class _Envelope(msgspec.Struct):
    version: int
    change: _Change = msgspec.field(default_factory=_Change)


def encode(command: Command) -> tuple[bytes, bytes]:
    """The key and the value."""
    return COMMAND_PREFIX + b"%d" % command.number, msgspec.json.encode(command)


def decode(value: bytes) -> Command:
    """Raises ValueError."""
    try:
        envelope = msgspec.json.decode(value, type=_Envelope)
        if envelope.version > VERSION or (envelope.change.query or _Plan()).version > PLAN_VERSION:
            raise ValueError("a later release of Barnabas has written it")
        command = msgspec.json.decode(value, type=Command)
    except (msgspec.DecodeError, RecursionError, SqlError) as error:
        raise ValueError(str(error)) from None
    if command.launch:
        for mark in _MARKS:
            command.launch.properties.pop(mark, None)
    return command
