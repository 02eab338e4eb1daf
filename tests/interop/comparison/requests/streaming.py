"""Members of streams groups in a few words, asked at the coordinator of a case's own group."""

from __future__ import annotations

from typing import Any

from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest
from tests.interop.comparison.requests.configuring import GROUP, SET, alter
from tests.interop.comparison.requests.configuring import describe as describe_configs
from tests.interop.comparison.requests.grouping import Group
from tests.interop.comparison.talk import Talk
from tests.support.coordinators.streams_threads import StreamThread, part, topology

_AT_ONCE = {"streams.assignment.interval.ms": "0", "streams.initial.rebalance.delay.ms": "0"}


def streams_group(talk: Talk, settings: dict[str, str] | None = None, suffix: str = "") -> Group:
    """A group whose members are assigned at once, unless the settings say otherwise."""
    group, wanted = Group(talk, suffix), _AT_ONCE | (settings or {})
    talk.quietly(alter(GROUP, group.name, *((name, SET, value) for name, value in wanted.items())), 1)

    def is_known() -> bool:
        answer = group.quietly(describe_configs((GROUP, group.name, list(wanted))), 4)
        return {config.name: config.value for config in answer.results[0].configs} == wanted

    talk.wait_until(is_known)
    return group


def with_a_store(talk: Talk, partitions: int) -> StreamsGroupHeartbeatRequest.Topology:
    """One subtopology, whose topics exist."""
    source, changelog = (talk.create(suffix, partitions=partitions) for suffix in ("", "-changelog"))
    return topology(part("0", source.name, stores=[changelog.name]))


class Thread(StreamThread):
    """A thread whose heartbeats go to a cluster."""

    def __init__(self, group: Group, member_id: str, wanted: Any, version: int = 1, **about: Any) -> None:
        super().__init__(group.name, member_id, wanted, **about)
        self._at = group
        self._version = version

    def beat(self, **fields: Any) -> Any:
        """Send a heartbeat, note the answer, and run what it says."""
        answer = self.beat_quietly(**fields)
        for entry in answer.partitions_by_user_endpoint or ():
            entry.active_partitions.sort(key=lambda found: found.topic)
        self._at.talk.note_answer("StreamsGroupHeartbeat", answer, self._version, blur=["endpoint_information_epoch"])
        return answer

    def beat_quietly(self, **fields: Any) -> Any:
        answer = self._at.quietly(self.request(**fields), self._version)
        self.hear(answer)
        self.catch_up()
        return answer


def describe(group: Group, version: int, *more: str, **wishes: bool) -> None:
    """Describe the group, and note the answer with its members in order."""
    answer = group.quietly(StreamsGroupDescribeRequest(group_ids=[group.name, *more], **wishes), version)
    for described in answer.groups:
        described.members.sort(key=lambda member: member.member_id)
    group.talk.note_answer(f"StreamsGroupDescribe v{version}", answer, version)
