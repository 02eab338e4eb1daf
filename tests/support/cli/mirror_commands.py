"""What `barnabas mirror` finds in place of two clusters."""

from dataclasses import replace

from barnabas.metadata.mirror_records import MirrorState, StopReason
from barnabas.operations.mirror import cuts, ending, links
from barnabas.operations.mirror.status import LinkStatus, PartitionStatus, Stop, TopicStatus
from barnabas.operations.mirror.verify import Compared, Verdict
from tests.support.cli.command_harness import FakeClient


def partition(index=0, copied=10, source=10, **fields):
    known = {"leader": 1, "stop": None, "end_offset": None, "last_source_epoch": 0, "seconds_since_contact": 0.2}
    known |= {"start_offset": 0, "source_start_offset": 0}
    lag = {"lag_records": source - copied, "lag_seconds": (source - copied) / 10}
    return PartitionStatus(index=index, copied_offset=copied, source_end_offset=source, **known | lag | fields)


def topic(name, *partitions):
    return TopicStatus(name, bytes(16), bytes(16), MirrorState.COPYING, partitions)


def link(*topics, **fields):
    usual = LinkStatus(
        name="old",
        bootstrap="kafka:9092",
        source_cluster_id="source",
        topic_patterns=["orders.*"],
        excluded_topics=[],
        group_patterns=[".*"],
        acls=False,
        schemas=False,
        paused=False,
        throttle=None,
        replication_factor=None,
        sync_interval=5.0,
        is_closing=False,
        follower=1,
        seconds_since_sync=3.0,
        problems=[],
        topics=topics,
        left_behind=[],
    )
    return replace(usual, **fields)


STOP = Stop(StopReason.DIVERGED, 7, "the source ends at 7, and the copy at 10")
OLD = link(topic("orders", partition(source=30, open_transactions=1), partition(1, stop=STOP)), throttle=20_000_000)
EMPTY = link()
ENDED = [topic("orders", partition(end_offset=10))]


def stand_in_for_mirrors(monkeypatch):
    def returning(value):
        async def stand_in(*_, **__):
            return value

        return stand_in

    monkeypatch.setattr("barnabas.cli.mirror.command.Cluster", FakeClient())
    compared = [Compared("orders", 0, 0, 10, 9), Compared("orders", 1, 0, 10, 7, "offset 7 has another value")]
    found = {"link_status": OLD, "list_links": [OLD], "compare": Verdict(compared, []), "compacted_among": {"orders"}}
    for name, value in found.items():
        monkeypatch.setattr(f"barnabas.cli.mirror.command.{name}", returning(value))
    for module, name, value in (
        (links, "preview_link", ["orders"]),
        (links, "create_link", EMPTY),
        (links, "change_link", EMPTY),
        (links, "delete_link", None),
        (ending, "promote", ending.Ended(ENDED, {("orders", 0): 2})),
        (ending, "fail_over", ending.Ended(ENDED)),
        (cuts, "recover", None),
        (cuts, "plan_reversal", cuts.Reversal(OLD, ENDED, {("orders", 0): 10}, {("orders", 0): 20})),
        (cuts, "reverse", EMPTY),
    ):
        monkeypatch.setattr(module, name, returning(value))
