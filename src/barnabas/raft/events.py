"""The inputs of `RaftNode.step`: everything that can happen to a member of the quorum."""

from __future__ import annotations

from typing import TypeAlias

import msgspec

from barnabas.raft.log_view import EpochOffset
from barnabas.raft.messages import Request, Response
from barnabas.raft.ready import Payload, Sync
from barnabas.raft.voters import VoterSet


class Started(msgspec.Struct, frozen=True):
    """The node has started. This is the first event, and it occurs once."""

    def __str__(self) -> str:
        return "Started"


class TimePassed(msgspec.Struct, frozen=True):
    """The time from `next_deadline()` has been reached."""

    def __str__(self) -> str:
        return "TimePassed"


class RequestReceived(msgspec.Struct, frozen=True):
    """A peer has sent a request. Exactly one `Reply` with this `token` follows, at once or later."""

    token: object
    request: Request

    def __str__(self) -> str:
        return f"received {self.request}"


class ResponseReceived(msgspec.Struct, frozen=True):
    """The response to the `Message` with this correlation number."""

    correlation: int
    response: Response

    def __str__(self) -> str:
        return f"received {self.response}"


class RequestFailed(msgspec.Struct, frozen=True):
    """The `Message` with this correlation number will get no response.

    `unreachable` is True if nothing listens at that address or the connection broke, so the peer is most likely gone.
    It is False if the request timed out or the response was invalid.
    """

    correlation: int
    unreachable: bool

    def __str__(self) -> str:
        return f"RequestFailed({'unreachable' if self.unreachable else 'no answer'})"


class LeaderConnectionClosed(msgspec.Struct, frozen=True):
    """The connection to the leader `leader_id` closed, and this node did not close it."""

    leader_id: int

    def __str__(self) -> str:
        return f"LeaderConnectionClosed({self.leader_id})"


class Synced(msgspec.Struct, frozen=True):
    """The records that `sync` asked for are on disk."""

    sync: Sync

    def __str__(self) -> str:
        return f"Synced({self.sync.offset})"


class SnapshotWritten(msgspec.Struct, frozen=True):
    """A snapshot of the committed log before `end` is on disk, and so is this part of the log.

    `trim_to`: the end of an older snapshot. The log before it is no longer needed.
    """

    end: EpochOffset
    trim_to: EpochOffset | None = None

    def __str__(self) -> str:
        return f"SnapshotWritten({self.end}{'' if self.trim_to is None else f' trim to {self.trim_to}'})"


class SnapshotInstalled(msgspec.Struct, frozen=True):
    """The response to `install`: the snapshot is complete and on disk, and has these `voters` (None if it is
    corrupt).
    """

    end: EpochOffset
    voters: VoterSet | None

    def __str__(self) -> str:
        return f"SnapshotInstalled({self.end}{' damaged' if self.voters is None else ''})"


class Append(msgspec.Struct, frozen=True):
    """The application appends; only a leader may. Each payload becomes one batch, all or nothing."""

    payloads: tuple[Payload, ...]

    def __str__(self) -> str:
        return f"Append({sum(payload.count for payload in self.payloads)})"


class Resign(msgspec.Struct, frozen=True):
    """Give up leadership, if this node has it. The process is stopping, or the application cannot go on as leader."""

    def __str__(self) -> str:
        return "Resign"


Event: TypeAlias = (
    Started
    | TimePassed
    | RequestReceived
    | ResponseReceived
    | RequestFailed
    | LeaderConnectionClosed
    | Synced
    | SnapshotWritten
    | SnapshotInstalled
    | Append
    | Resign
)
