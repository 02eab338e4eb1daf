"""Follows the guide "Move from Apache Kafka", with its own commands, while a shop works and nodes are killed."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from docgen import DOCS

from barnabas.client import NewTopic
from barnabas.client.blocking import Admin
from barnabas.testing import cluster, schema_registry
from tests.interop.mirror.shop import CUSTOMERS, GROUP, ORDERS, PAYMENTS, Shop, read_all
from tests.support.cli.command_harness import run_here
from tests.support.kafka import apache_kafka
from tests.support.kafka.older_broker import killable_kafka
from tests.support.waiting import SECONDS, eventually

PAGE = (DOCS / "operate" / "move-from-kafka.md").read_text()
LATE = "shop.returns"
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}
SUBJECT = f"{ORDERS}-value"
SMALL_TOPICS = dict.fromkeys(("offsets.topic.num.partitions", "transaction.state.log.num.partitions"), 3)


class Guide:
    """Runs the blocks of the page, for these two clusters."""

    def __init__(self, old: str, new: str, patch: pytest.MonkeyPatch):
        page = PAGE.replace("kafka-1.example:9092", old).replace("barnabas-1.example:9092", new)
        self.left = dict(re.findall(r"^## \d\. (\w+)\n(.*?)(?=^## |\Z)", page, re.DOTALL | re.MULTILINE))
        self._patch = patch

    def follow(self, step: str) -> str:
        """Returns the output."""
        said = ""
        print(f"step: {step}")
        for language, block in re.findall(r"^```(\w+)\n(.*?)^```", self.left.pop(step), re.DOTALL | re.MULTILINE):
            if language == "properties":
                Path("old.properties").write_text(block)
                continue
            for program, *arguments in map(shlex.split, block.splitlines()):
                if program == "export":
                    self._patch.setenv(*arguments[0].split("="))
                    continue
                result = run_here(*arguments)
                assert (program, result.returncode) == ("barnabas", 0), f"{arguments}: {result.stdout}{result.stderr}"
                said += result.stdout
        return said


def register(registry: str, subject: str, schema: str) -> int:
    url = f"{registry}/subjects/{subject}/versions"
    return httpx.post(url, json={"schema": schema}, timeout=SECONDS, trust_env=False).raise_for_status().json()["id"]


def has_gaps(bootstrap: str) -> bool:
    offsets = [offset for _, _, offset in read_all(bootstrap, CUSTOMERS)]
    return bool(offsets) and len(offsets) <= max(offsets) - min(offsets)


def ends(admin: Admin, topic: str) -> dict:
    described = admin.describe_topics([topic])[topic]
    places = [(topic, number) for number in getattr(described, "partitions", ())]
    return {
        place: getattr(at, "offset", -1) for place, at in admin.list_offsets(dict.fromkeys(places, "latest")).items()
    }


def wait_for_copy(source: Admin, target: Admin, topic: str = ORDERS) -> None:
    """Until the copy has what the source has now."""
    goal = ends(source, topic)

    def is_reached():
        found = ends(target, topic)
        return all(found.get(place, -1) >= end for place, end in goal.items())

    try:
        eventually(is_reached, f"the copy reaches {goal}", pause=0.2)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{run_here('mirror', 'status', 'old', '--partitions').stdout}") from None


def check_same_records(old: str, new: str) -> None:
    for topic in (ORDERS, PAYMENTS, "_schemas"):
        assert read_all(new, topic) == read_all(old, topic) != {}
    with_aborted = read_all(new, PAYMENTS, "read_uncommitted")
    assert with_aborted == read_all(old, PAYMENTS, "read_uncommitted")
    assert {value for _, _, value, _ in with_aborted.values()} == {b"paid", b"aborted"}
    # Each side compacts by itself.
    original, copy = read_all(old, CUSTOMERS), read_all(new, CUSTOMERS)
    assert [at for at in original.keys() & copy.keys() if original[at] != copy[at]] == []
    assert {fields[1]: at for at, fields in copy.items()} == {fields[1]: at for at, fields in original.items()}


def move(old: str, kill_source: Callable[[], None], patch: pytest.MonkeyPatch) -> None:
    with cluster(brokers=3, settings=SMALL_TOPICS) as new, Admin(old) as source, Admin(new.bootstrap) as target:
        guide = Guide(old, new.bootstrap, patch)
        source.create_topics([NewTopic(ORDERS, 3), NewTopic(PAYMENTS, 2), NewTopic(CUSTOMERS, 1, configs=COMPACTED)])
        with schema_registry(old) as registry:
            other_id, schema_id = register(registry, "shop.ids", '"long"'), register(registry, SUBJECT, '"string"')
        before = Shop(old, schema_id)
        with before.producing(), before.consuming():
            before.wait_for_progress()
            eventually(lambda: before.read and has_gaps(old), "Kafka has compacted", pause=1)
            guide.follow("Prepare")
            assert f"would copy {ORDERS}" in guide.follow("Copy")
            wait_for_copy(source, target)

            leader = new.node(target.describe_topics([PAYMENTS])[PAYMENTS].partitions[0].leader)
            leader.kill()
            before.wait_for_progress()
            wait_for_copy(source, target, PAYMENTS)
            leader.start()
            kill_source()
            new.controllers[0].kill()
            source.create_topics([NewTopic(LATE, 2)])
            source.create_partitions({ORDERS: 4})
            before.wait_for_progress()
            new.controllers[0].start()
            eventually(lambda: len(ends(source, LATE)) == 2 and len(ends(source, ORDERS)) == 4, "the new partitions")
            for topic in (ORDERS, PAYMENTS, CUSTOMERS, LATE):
                wait_for_copy(source, target, topic)

            eventually(lambda: not run_here("mirror", "status", "old").returncode, "the link has recovered", pause=0.5)
            assert "copying" in guide.follow("Check")
            too_early = run_here("mirror", "promote", "old", "--wait", "1s")
            assert too_early.returncode == 1
            assert f"group {GROUP} still has members" in " ".join(too_early.stderr.split())
        wait_for_copy(source, target)
        assert f"{LATE} is writable" in guide.follow("Switch")
        check_same_records(old, new.bootstrap)

        with schema_registry(new.bootstrap) as registry:
            assert register(registry, SUBJECT, '"string"') == schema_id
            assert register(registry, "shop.flags", '"boolean"') > max(other_id, schema_id)
        after = Shop(new.bootstrap, schema_id)
        with after.producing():
            after.wait_for_progress()
        records = read_all(new.bootstrap, ORDERS) | read_all(new.bootstrap, PAYMENTS)
        assert b"aborted" not in {value for _, _, value, _ in records.values()}
        unread, after.appetite = records.keys() - before.read, 1000
        assert unread & read_all(old, ORDERS).keys(), "the group was meant to move with a backlog"
        with after.consuming():
            eventually(lambda: unread <= set(after.read), "the group skips no record", pause=0.2)
        assert sorted(after.read) == sorted(unread)

        guide.follow("Finish")
        assert guide.left == {}


@pytest.mark.costly
def test_a_shop_moves_from_the_latest_kafka(kafka_of_one, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    move(kafka_of_one.bootstrap, lambda: None, monkeypatch)
    with Admin(kafka_of_one.bootstrap) as admin:  # other tests share the cluster
        admin.delete_topics([ORDERS, PAYMENTS, CUSTOMERS, LATE])


@pytest.mark.proof
@pytest.mark.parametrize("release", [apache_kafka.RELEASE, "2.8.2"])
def test_a_shop_moves_from_a_kafka_that_is_killed_too(release, tmp_path, monkeypatch):
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    monkeypatch.chdir(tmp_path)
    with killable_kafka(release, {"log.cleaner.backoff.ms": 500}) as (bootstrap, kill_and_restart):
        move(bootstrap, kill_and_restart, monkeypatch)
