"""Who sends statements, and what their earlier statements have set."""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class User:
    """A Kafka login. `Engine.log_in` returns it."""

    name: str
    password: str = field(repr=False)


@dataclass(slots=True)
class Session:
    """Without a `user`, statements have the engine's own permissions. SET and DEFINE change the dicts."""

    user: User | None = None
    properties: dict[str, object] = field(default_factory=dict)
    variables: dict[str, str] = field(default_factory=dict)
    statement: str = ""
    """The text of the statement that was begun last. After an error, that is the one that has failed."""
