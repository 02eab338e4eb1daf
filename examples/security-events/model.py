"""The records of the pipeline. The folder `schemas` has the Avro schemas of those that Python writes."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class Event:
    """One shape for the events of all sources."""

    time: datetime
    kind: str
    """login, firewall or audit."""
    outcome: str
    """success, failure or other."""
    host: str
    raw: str
    """The text that the source sent."""
    address: str | None = None
    """Where the login, packet or call came from."""
    account: str | None = None
    port: int | None = None
    team: str | None = None
    """Who owns the host, if the table of assets knows it."""


@dataclass(frozen=True)
class Login:
    """What a line of sshd says."""

    event: Event
    connection: str = ""
    gave_up: bool = False
    """The connection has ended without a login. Earlier lines may have told of its failures."""


@dataclass(frozen=True)
class Asset:
    """Its key is the host's name."""

    team: str


@dataclass(frozen=True)
class Alert:
    rule: str
    address: str
    host: str
    team: str | None
    time: datetime
    """The time of the newest event that the rule needed."""
