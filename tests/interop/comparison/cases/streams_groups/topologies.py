"""StreamsGroupHeartbeat: what may be asked, topologies, and their internal topics."""

from __future__ import annotations

from typing import Any

from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.protocol.messages.streams_group_topology_description_update import (
    StreamsGroupTopologyDescriptionUpdateRequest,
)
from barnabas.replicated.groups.streams.tasks import Tasks
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.configuring import GROUP, SET, alter, dynamic
from tests.interop.comparison.requests.streaming import Thread, describe, streams_group, with_a_store
from tests.interop.comparison.talk import Talk
from tests.support.coordinators.streams_threads import owning, part, topology

DIFFERENCE = "Streams groups"


@case(0, 1)
def what_no_group_takes(talk: Talk, version: int) -> None:
    group, source = streams_group(talk), talk.create().name
    by_pattern, counted = part("0"), part("0", source, stores=["c"])
    by_pattern.source_topic_regex, counted.state_changelog_topics[0].partitions = ["a.*"], 3
    wrong: list[dict[str, Any]] = [
        {"member_id": " "},
        {"group_id": ""},
        {"instance_id": ""},
        {"rack_id": " "},
        {"rebalance_timeout_ms": -1},
        {"active_tasks": None},
        owning(Tasks(standby=frozenset({("0", 0)}))),
        {"topology": None},
        {"member_epoch": 1},
        {"member_epoch": 1, "topology": None},
        {"member_epoch": -1, "topology": None},
        {"member_epoch": 1, "topology": None, "warmup_tasks": None},
        {"member_epoch": -2, "topology": None},
        {"member_epoch": -3},
        {"task_offsets": [Request.TaskOffset(subtopology_id="0")] * 2},
        {"topology": topology(by_pattern)},
        {"topology": topology(counted)},
        {"topology": topology(part("0", "__consumer_offsets"))},
        {"topology": topology(part("0", source, stores=["a b"]))},
        {"topology": topology(part("0"))},
        {"topology": topology(part("0", source, reads=["never-written"]))},
        {"topology": topology(part("0", reads=["a"], writes=["b"]), part("1", reads=["b"], writes=["a"]))},
    ]
    for fields in wrong:
        group.ask(Thread(group, "m", topology(part("0", source))).request(**fields), version)
    describe(group, version, "")


@case(1, difference=DIFFERENCE)
def a_topology_that_contradicts_itself(talk: Talk, version: int) -> None:
    group, source = streams_group(talk), talk.create().name
    for wrong in (topology(part("0", source), part("0", source)), topology(part("0", source), epoch=-1)):
        Thread(group, "m", wrong).beat()


@case(0, 1)
def a_source_topic_comes_late(talk: Talk, version: int) -> None:
    group = streams_group(talk)
    thread = Thread(group, "m", topology(part("0", talk.name())), version)
    thread.beat()
    describe(group, version)
    group.listed(5)
    talk.create(partitions=2)
    talk.wait_until(lambda: not thread.beat_quietly().status)
    thread.beat()
    describe(group, version, include_authorized_operations=True)


@case(1)
def internal_topics_are_created(talk: Talk, version: int) -> None:
    orders, users = talk.create("-orders", partitions=4).name, talk.create("-users", partitions=3).name
    by_user, fixed, joined, counts = (talk.name(suffix) for suffix in ("-by-user", "-fixed", "-joined", "-counts"))
    wanted = topology(
        part("0", orders, writes=[by_user]),
        part("1", users, reads=[by_user], writes=[fixed], stores=[joined], joined=True),
        part("2", reads={fixed: 2}, stores=[counts]),
    )
    group = streams_group(talk)
    thread = Thread(group, "m", wanted)
    talk.note("status", [status.status_code for status in thread.beat_quietly().status])
    talk.wait_until(lambda: not thread.beat_quietly().status)
    talk.note("tasks", str(thread.running))
    talk.wait_for_topic(counts)
    talk.note("settings", dynamic(talk, counts))
    described = group.quietly(StreamsGroupDescribeRequest(group_ids=[group.name]), version).groups[0]
    parts = described.topology.subtopologies
    talk.note(
        "partitions", [[t.partitions for t in (*p.repartition_source_topics, *p.state_changelog_topics)] for p in parts]
    )


@case(1)
def an_internal_topic_cannot_be_created(talk: Talk, version: int) -> None:
    stateful = part("0", talk.create().name, stores=[talk.name("-changelog")])
    stateful.state_changelog_topics[0].replication_factor = 9
    thread = Thread(streams_group(talk), "m", topology(stateful))
    thread.beat()
    talk.wait_until(
        lambda: f"; Creation failed: {talk.name('-changelog')} (" in thread.beat_quietly().status[0].status_detail
    )


@case(1)
def partitions_that_do_not_fit(talk: Talk, version: int) -> None:
    one, two = talk.create("-1").name, talk.create("-2", partitions=2).name
    between = talk.name("-between")
    for number, wrong in enumerate(
        (
            topology(part("0", one, two, joined=True)),
            topology(part("0", one, stores=[two])),
            topology(part("0", one, writes=[between]), part("1", two, reads={between: 3}, joined=True)),
        )
    ):
        Thread(streams_group(talk, suffix=f"-{number}"), "m", wrong).beat()


@case(1)
def another_topology(talk: Talk, version: int) -> None:
    group, source = streams_group(talk), talk.create().name
    Thread(group, "first", topology(part("0", source), epoch=1)).beat()
    Thread(group, "changed", topology(part("1", source), epoch=1)).beat()
    Thread(group, "newer", topology(part("0", source), epoch=2)).beat()
    Thread(group, "older", topology(part("1", source))).beat()


@case(1)
def tasks_that_do_not_exist(talk: Talk, version: int) -> None:
    thread = Thread(streams_group(talk), "m", with_a_store(talk, 2))
    thread.beat()
    for task in (("1", 0), ("0", 2), ("0", -1)):
        thread.beat(**owning(Tasks(active=frozenset({task}))))
        thread.beat(**owning(Tasks(standby=frozenset({task}))))


@case(0)
def a_description_is_not_stored(talk: Talk, version: int) -> None:
    group = streams_group(talk)
    thread = Thread(group, "m", topology(part("0", talk.create().name)))
    thread.beat()
    group.ask(StreamsGroupTopologyDescriptionUpdateRequest(group_id=group.name, member_id="m"), version)
    describe(group, 1, include_topology_description=True)


@case(1)
def settings_that_are_refused(talk: Talk, version: int) -> None:
    for name, value in (
        ("streams.assignor.name", "range"),
        ("streams.assignor.name", "sticky"),
        ("streams.rack.aware.assignment.tags", "zone,zone"),
        ("streams.rack.aware.assignment.tags", "zone,,rack"),
        ("streams.rack.aware.assignment.tags", ""),
    ):
        talk.ask(alter(GROUP, talk.name(), (name, SET, value), validate_only=True), version)
