"""The configuration of a member of the quorum: its identity and its time limits."""

from __future__ import annotations

from typing import Final

import msgspec

from barnabas.raft.voters import ReplicaKey, VoterEndpoint

_FETCH_MAX_WAIT: Final = 0.5


class RaftConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The time limits of the quorum, in seconds; the defaults are those of Kafka's `controller.quorum.*`.

    `election_timeout` (`election.timeout.ms`): a voter waits one to two times this long for an election to end.
    `fetch_timeout` (`fetch.timeout.ms`): how long a follower waits for a response from its leader.
    `backoff_max` (`election.backoff.max.ms`): the longest random pause after a lost election.
    `request_timeout`: after this time an unanswered request counts as failed.
    `retry_backoff`: the first pause before retrying a destination that failed.
    `quick_min`, `quick_max`: the bounds of the random wait before the first pre-vote when the leader is certainly gone
    or unknown. A pre-vote disrupts nothing, so it need not wait for a timeout.
    `auto_join` (`controller.quorum.auto.join.enable`): a controller that is not a voter asks to become one.
    `joins_once`: the same for a new controller, but only until it has been a voter.
    `rejoins` (`barnabas.auto.rejoin`): the same, but only if the voters have its id with another directory.
    """

    election_timeout: float = 1.0
    fetch_timeout: float = 2.0
    backoff_max: float = 1.0
    request_timeout: float = 2.0
    retry_backoff: float = 0.02
    quick_min: float = 0.01
    quick_max: float = 0.1
    auto_join: bool = False
    joins_once: bool = False
    rejoins: bool = False

    def __post_init__(self) -> None:
        if min(self.election_timeout, self.fetch_timeout, self.request_timeout, self.retry_backoff) <= 0:
            raise ValueError(f"the quorum's timeouts must be positive: {self}")
        if not 0 <= self.quick_min <= self.quick_max:
            raise ValueError(f"quick_min must not exceed quick_max: {self}")

    @property
    def fetch_max_wait(self) -> float:
        """How long a leader may hold a fetch when it has nothing new to send.

        This is half a second, as in Kafka, or a quarter of the fetch timeout if that is longer. It is at most half of
        the request timeout.
        """
        return min(max(_FETCH_MAX_WAIT, self.fetch_timeout / 4), self.request_timeout / 2)


class Identity(msgspec.Struct, frozen=True, kw_only=True):
    """The identity of a member: `cluster_id`, its `key`, and its own controller `endpoints` (none on a broker).

    `listener` names the listener that the quorum talks over. `bootstrap` lists the servers to ask when the leader is
    unknown.
    """

    cluster_id: str
    key: ReplicaKey
    listener: str = "CONTROLLER"
    endpoints: tuple[VoterEndpoint, ...] = ()
    bootstrap: tuple[VoterEndpoint, ...] = ()
