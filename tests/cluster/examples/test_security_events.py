"""examples/security-events from end to end, while its processes are killed."""

import os
import signal
from collections import Counter
from datetime import UTC, datetime

import pytest

from barnabas.client import BrokerError, SchemaRegistryError
from barnabas.client.blocking import Consumer, Producer
from barnabas.client.errors import successes
from barnabas.client.schemas import Schema
from barnabas.testing.lag import count_records, partitions_of, unread_starts
from tests.support.security_events import Alert, Generator, module, running
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.cluster
ASSETS = module("inventory").ASSETS


class Story:
    """It sends a bounded number of events, so a slow machine has no more work than a quick one."""

    def __init__(self, pipeline, admin):
        self.pipeline, self.admin = pipeline, admin
        self.generator, self.lines, self._held_back = Generator(seed=1), [], []

    def send(self, attacks=2):
        """Half of each attack waits for the next call, so that every kill falls into the middle of some."""
        now, lines, self._held_back = datetime.now(UTC), self._held_back, []
        for _ in range(attacks):
            attack = self.generator.attack(now)
            lines += attack[::2]
            self._held_back += attack[1::2]
        lines += [self.generator.usual(now) for _ in range(300)]
        self.lines += lines
        self.pipeline.feed.send(lines)

    def send_into(self, topic):
        """Return as soon as new records are in this topic, most often in a transaction that is still open."""
        before = self.offsets(topic, "latest")
        self.send()
        self.wait(lambda: self.offsets(topic, "latest") != before, f"{topic} grows", pause=0.01)

    def offsets(self, topic, point):
        places = dict.fromkeys(partitions_of(self.admin, topic), point)
        return {place: found.offset for place, found in successes(self.admin.list_offsets(places)).items()}

    def wait(self, condition, what, pause=0.5):
        eventually(lambda: self.pipeline.check() or condition(), what, pause)

    def wait_for_group(self, group):
        def reader(committed):
            return self.pipeline.reader() if committed else self.pipeline.client(Consumer)

        def has_read_all():
            starts = unread_starts(self.admin, group)
            return starts is not None and not (starts and count_records(starts, reader, 1))

        self.wait(has_read_all, f"{group} has read all", pause=1)

    def kill(self, part):
        part.kill()
        self.pipeline.stop(part)

    def kill_node(self, role, id=None):
        (node,) = (
            each for each in self.pipeline.addresses["nodes"] if each["role"] == role and id in (None, each["id"])
        )
        os.kill(node["pid"], signal.SIGKILL)

    def start_node(self, name):
        self.pipeline.barnabas("dev", "start", name, "--dir", "cluster")


@pytest.mark.costly
def test_each_attack_gives_one_alert_and_each_event_is_archived_once_whatever_is_killed(tmp_path):
    with running(tmp_path) as pipeline, pipeline.client(timeout=SECONDS) as admin:
        story = Story(pipeline, admin)
        streams = kill_one_of_each(story)
        fix_and_replay(story, streams)
        check_alerts(story)
        check_archive(story)
        check_tiers(story)
        check_refusals(pipeline)


def kill_one_of_each(story):
    pipeline = story.pipeline
    streams, stuck = pipeline.start_streams(), pipeline.start_workers(concurrency=2, seconds=3600)
    story.send()
    story.send()
    story.wait(lambda: "working on" in (pipeline.folder / "logs/responder.log").read_text(), "a worker has an alert")
    story.kill(stuck)
    pipeline.start_workers(concurrency=4)

    leader = story.admin.describe_topics(["raw.sshd"])["raw.sshd"].partitions[0].leader
    story.send_into("raw.sshd")
    story.kill_node("broker", leader)
    story.send_into("events")
    story.start_node(f"broker-{leader}")

    story.wait(pipeline.archived, "the archive has begun")
    story.send_into("events")
    story.kill(streams)
    streams = pipeline.start_streams()

    story.send_into("raw.firewall")
    story.kill_node("connect")
    story.send()
    story.start_node("connect")
    pipeline.feed.send([line for line in story.lines if line.source == "audit"][:3])  # the sender repeats itself
    story.send(attacks=0)
    return streams


def fix_and_replay(story, streams):
    pipeline = story.pipeline
    broken = [line.text.encode() for line in story.lines if "dport=https" in line.text]
    assert broken
    story.wait(lambda: len(pipeline.archived()) >= len(story.lines) - len(broken), "the good events are archived")
    calls = sum(line.source == "audit" for line in story.lines)
    story.wait(lambda: len(pipeline.values("raw.audit")) > calls, "a call of the webhook is stored twice")
    story.wait_for_group("security")
    assert pipeline.values("dlq.events") == broken
    pipeline.stop(streams)
    pipeline.start_streams(key="address", port_names=True)
    pipeline.barnabas("dead-letters", "replay", "dlq.events", "--source", "raw.firewall")
    story.wait(lambda: len(pipeline.archived()) >= len(story.lines), "the mended events are archived")
    assert pipeline.values("dlq.events") == broken


def check_alerts(story):
    pipeline = story.pipeline
    queries = [group.group for group in story.admin.list_groups() if "query_" in group.group]
    assert len(queries) == 2
    for group in (*queries, "security", "security"):  # findings pass through the application twice
        story.wait_for_group(group)
    planted = Counter(story.generator.planted)
    alerts = pipeline.values("alerts", Alert)
    assert Counter(alerts) == planted
    story.wait(lambda: len(pipeline.tickets()) >= len(alerts), "each alert has a ticket")
    assert sorted(ticket["address"] for ticket in pipeline.tickets()) == sorted(alert.address for alert in planted)


def check_archive(story):
    story.wait_for_group("connect-archive")
    rows = story.pipeline.archived()
    assert Counter(row["raw"] for row in rows) == Counter(line.text for line in story.lines)
    assert all(row["team"] == ASSETS[row["host"]].team and isinstance(row["time"], datetime) for row in rows)


def check_tiers(story):
    story.wait(lambda: any(story.offsets("events", "earliest_local").values()), "old events have left the disk")
    with story.pipeline.reader() as consumer:
        consumer.assign(dict.fromkeys(partitions_of(story.admin, "events"), 0), stop_at_end=True)
        assert sum(1 for _ in consumer) == len(story.lines)


def check_refusals(pipeline):
    for user, topic, error in (
        ("sshd", "raw.firewall", "TOPIC_AUTHORIZATION_FAILED"),
        ("responder", "alerts", "TOPIC_AUTHORIZATION_FAILED"),
        ("archive", "events", "TOPIC_AUTHORIZATION_FAILED"),
        ("streams", "assets", "TOPIC_AUTHORIZATION_FAILED"),
        ("streams", "events", "INVALID_RECORD"),
    ):
        with (
            pytest.raises(BrokerError, match=error),
            pipeline.client(Producer, user, enable_idempotence=False) as producer,
        ):
            producer.send(topic, b"no schema", key=b"key")
    for user, topic in (("responder", "events"), ("audit", "raw.audit")):
        with pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"):
            pipeline.values(topic, user=user)
    with pytest.raises(SchemaRegistryError, match="denied"):
        pipeline.registry("streams").blocking.register("events-value", Schema('"string"'))
