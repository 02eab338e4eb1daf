"""The result of a check: its severity, the entity, why it matters and what to do."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from enum import Enum

from barnabas.client.admin import BrokerDisks, QuorumDescription
from barnabas.client.admin_types import ClockReading
from barnabas.delays import Overdue
from barnabas.operations.backup_status import BackupStatus
from barnabas.operations.mirror.status import LinkStatus
from barnabas.operations.snapshot import Snapshot
from barnabas.operations.tier.status import TopicTiers


class Severity(Enum):
    """ERROR: something does not work now. WARNING: the next failure would hurt. NOTE: worth knowing."""

    ERROR = "error"
    WARNING = "warning"
    NOTE = "note"


@dataclass(frozen=True, slots=True)
class Finding:
    """One problem. `check` is a stable name, for programs."""

    severity: Severity
    check: str
    entity: str
    problem: str
    why: str
    advice: str
    ails: frozenset[int] = frozenset()
    """The brokers that this finding shows to be unhealthy. They may be the cause of other findings."""
    due_to: frozenset[int] = frozenset()
    """The brokers that explain this finding if they are unhealthy."""
    is_forbidden: bool = False
    """Whether it only says that the user lacks the permission for a check."""
    several: str = ""
    """What it is about, such as `topics`, if its check gathers any number of them in one finding."""
    host: str = ""
    """The host of the node that it is about, if that is known."""

    @property
    def code(self) -> str:
        """Identifies the problem from one examination to the next, while its figures and its members change."""
        return f"{self.check}:{self.several or self.entity}"

    def is_among(self, names: Collection[str]) -> bool:
        """Whether the names have its check, its code, or CHECK:ENTITY."""
        return any(each in names for each in (self.check, self.code, f"{self.check}:{self.entity}"))

    def __str__(self) -> str:
        return f"{self.severity.value} {self.check}: {self.entity}: {self.problem}"


@dataclass(frozen=True, slots=True)
class Unreachable:
    """An address that a broker advertises to clients, and why we cannot connect to it."""

    broker: int
    address: str
    why: str
    is_taken: bool = False
    """Whether the address leads to another node."""


@dataclass(frozen=True, slots=True)
class CertificateEnd:
    """`at` is in seconds since 1970. `is_own`: whether the CA of `secure init` has issued the certificate."""

    at: float
    is_own: bool


@dataclass(frozen=True, slots=True)
class ControllerDoor:
    """An address at which brokers look for a controller, and the reason why we cannot connect to it. None if we can."""

    address: str
    why: str | None


@dataclass(frozen=True, slots=True)
class Examination:
    """All collected data. `earlier` is the previous snapshot, to detect growth, or None after a single pass."""

    snapshot: Snapshot
    earlier: Snapshot | None = None
    topic_configs: Mapping[str, Mapping[str, str | None]] = field(default_factory=dict)
    broker_configs: Mapping[str, Mapping[str, str | None]] = field(default_factory=dict)
    quorum: QuorumDescription | None = None
    unreachable: tuple[Unreachable, ...] = ()
    failures: tuple[str, ...] = ()
    """The things that could not be checked."""
    answering: frozenset[int] = frozenset()
    """Fenced brokers that still accept connections."""
    disks: Mapping[int, BrokerDisks] = field(default_factory=dict)
    controller_clock: ClockReading | None = None
    """The clock of the active controller."""
    without_controller: frozenset[int] = frozenset()
    """Brokers that got no response from the active controller, though others did."""
    certificate_ends: Mapping[int, CertificateEnd] = field(default_factory=dict)
    """When the certificate of each broker's listener expires."""
    controllers: tuple[ControllerDoor, ...] | None = None
    """Checked only if no broker got a response from the active controller."""
    share_group_configs: Mapping[str, Mapping[str, str | None]] = field(default_factory=dict)
    tiers: tuple[TopicTiers, ...] = ()
    mirrors: tuple[LinkStatus, ...] = ()
    overdue: tuple[Overdue, ...] = ()
    commit_seconds: float = 0.0
    """A group with members may have the lag of so many seconds' records, because it has yet to commit."""
    backup: BackupStatus | None = None
    dead_letters: Mapping[str, int] = field(default_factory=dict)
    """How many dead letters each topic of a queue has that were not replayed."""
    unserved: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The share groups without members whose jobs have waited long, each with the topics of these jobs."""
    ignored: Collection[str] = ()
    """The findings that the user does not want, as for `Finding.is_among`."""
