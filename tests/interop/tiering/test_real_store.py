"""Brokers as processes, with SeaweedFS as their store: failures of both, shared prefixes, and restores."""

import os
import threading
from contextlib import contextmanager

import pytest
import trio
from confluent_kafka import Producer

from barnabas.client import blocking
from barnabas.client.admin import BROKER
from barnabas.local.layout import Layout
from barnabas.operations.api import bucket_contents, open_bucket, verify_bucket
from barnabas.testing import cluster
from barnabas.testing.ports import claimed
from tests.interop.clients import builds
from tests.interop.clients.client import running as client_running
from tests.interop.clients.kinds import KINDS
from tests.support.seaweedfs import SECRET, settings_of
from tests.support.tiered_topics import (
    QUICK,
    command,
    create,
    fill,
    read,
    replicas_of,
    value_of,
    wait_until_tiered,
    write,
)
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.cluster
JAVA = KINDS[0]
TWIN_ID = "Hk3dhZ0TRvW2mbqUfvXAcg"


@contextmanager
def brokers_on(location, brokers=1, **how):
    with cluster(brokers=brokers, controllers=1, settings=QUICK | settings_of(location), **how) as started:
        yield started


@contextmanager
def twin_on(location, directory):
    """A cluster with the id `TWIN_ID`."""
    with claimed(1, 1) as port:
        layout = Layout(directory, 1, 1, port)
        directory.mkdir()
        own_id = layout.remember(lambda: os.urandom(16)).cluster_id
        layout.identity_file.write_text(layout.identity_file.read_text().replace(own_id, TWIN_ID))
        with brokers_on(location, directory=directory, base_port=port) as started:
            yield started


def keys(records):
    return [key for _, key, _ in records]


def numbers(count):
    return [str(number) for number in range(count)]


def problems(location):
    async def verify():
        return await verify_bucket(open_bucket(location.url, location.options), deep=True)

    results = trio.run(verify)
    assert results
    return [problem for each in results for problem in (*each.bad_objects, *each.orphans)]


def config_file(location, path):
    path.write_text("".join(f"{name}={value}\n" for name, value in settings_of(location).items()))
    return str(path)


def leader_report(running, topic):
    return next((each for each in replicas_of(running.bootstrap, topic) if each.is_leader), None)


@pytest.mark.costly
def test_the_store_and_a_leader_are_killed_during_uploads_and_reads(seaweedfs):
    location = seaweedfs.new_location()
    with brokers_on(location, brokers=3) as running:
        create(running.bootstrap, "t", replicas=3)
        fill(running.bootstrap, "t", range(20))
        wait_until_tiered(running.bootstrap, "t")

        found = []
        reader = threading.Thread(target=lambda: found.extend(read(running.bootstrap, "t")))
        with seaweedfs.paused():  # so that an upload and a download are under way
            reader.start()
            fill(running.bootstrap, "t", range(20, 40))
            assert leader_report(running, "t").lag_segments >= 4
            seaweedfs.kill()
        fill(running.bootstrap, "t", range(40, 50))
        eventually(lambda: leader_report(running, "t").error, "the leader tells of the failure")
        assert "bucket-fails" in command("doctor", "--json", "--bootstrap", running.bootstrap).out

        with blocking.Admin(running.bootstrap) as admin:
            leader = running.node(admin.describe_topics(["t"])["t"].partitions[0].leader)
        leader.kill()
        seaweedfs.start()
        fill(running.bootstrap, "t", range(50, 60))
        leader.start()
        assert wait_until_tiered(running.bootstrap, "t") >= 56
        reader.join(SECONDS)
        assert len(found) >= 20
        assert keys(found) == numbers(len(found))
        assert keys(read(running.bootstrap, "t")) == numbers(60)
        assert problems(location) == []


def test_wrong_keys_cost_no_record_and_are_never_shown(seaweedfs):
    wrong = "not-the-" + SECRET
    with brokers_on(seaweedfs.new_location({"secret.access.key": wrong})) as running:
        create(running.bootstrap, "t")
        fill(running.bootstrap, "t", range(10))
        eventually(lambda: leader_report(running, "t").error, "the leader tells of the refusal")
        assert keys(read(running.bootstrap, "t")) == numbers(10)
        assert leader_report(running, "t").local_start_offset == 0
        with blocking.Admin(running.bootstrap) as admin:
            told = repr(admin.describe_configs(BROKER, ["1"]))
        status = command("tier", "status", "--bootstrap", running.bootstrap)
        told += status.out + status.err
        told += running.brokers[0].log.read_text()
        assert "failing" in told
        assert SECRET not in told


def test_two_clusters_with_one_prefix_and_one_id(seaweedfs, tmp_path):
    location = seaweedfs.new_location()
    with twin_on(location, tmp_path / "one") as one:
        with twin_on(location, tmp_path / "two") as two:
            for name, each in (("one", one), ("two", two)):
                create(each.bootstrap, "t")
                fill(each.bootstrap, "t", [f"{name}-{number}" for number in range(10)])
                wait_until_tiered(each.bootstrap, "t")
            with blocking.Admin(two.bootstrap) as admin:
                assert admin.delete_topics(["t"]) == {"t": None}

            async def remaining():
                return [
                    each for each in await bucket_contents(open_bucket(location.url, location.options)) if each.bytes
                ]

            eventually(lambda: len(trio.run(remaining)) == 1, "the deleted topic leaves the bucket", 0.2)
            assert trio.run(remaining)[0].cluster_id == TWIN_ID
        assert keys(read(one.bootstrap, "t")) == [f"one-{number}" for number in range(10)]
        assert problems(location) == []


@pytest.mark.costly
@pytest.mark.turns("buckets")
@pytest.mark.parametrize("buckets", ["one bucket", "two buckets"])
def test_a_restore_as_other_clients_see_it(seaweedfs, tmp_path, buckets):
    old_location = seaweedfs.new_location()
    with brokers_on(old_location) as old:
        create(old.bootstrap, "t", partitions=2)
        writer = Producer({"bootstrap.servers": old.bootstrap, "transactional.id": "writer"})
        writer.init_transactions(SECONDS)
        for name, count, end in (("kept", 5, writer.commit_transaction), ("lost", 5, writer.abort_transaction)) * 2:
            writer.begin_transaction()
            write(writer, "t", [name] * count, partition=0)
            end(SECONDS)
        end = wait_until_tiered(old.bootstrap, "t")
        original = read(old.bootstrap, "t")
        assert keys(original) == ["kept"] * 10
        assert 18 < end < 23  # within the last transaction, whose marker is not in the bucket
        del writer

    location = old_location if buckets == "one bucket" else seaweedfs.new_location()
    with brokers_on(location, brokers=2) as new:
        source = ("--bucket-config", config_file(old_location, tmp_path / "old.properties"))
        done = command("tier", "restore", *source, "--replication-factor", "2", "--json", "--bootstrap", new.bootstrap)
        assert done.code == 0, done.err
        assert [each["end_offset"] for each in done.json[0]["partitions"]] == [end + 1, 0]  # with that marker

        writer = Producer({"bootstrap.servers": new.bootstrap, "transactional.id": "writer"})  # with the same id
        writer.init_transactions(SECONDS)
        writer.begin_transaction()
        write(writer, "t", ["new"] * 6, partition=0)
        writer.commit_transaction(SECONDS)
        del writer
        wait_until_tiered(new.bootstrap, "t")
        restored = read(new.bootstrap, "t")
        assert (restored[:10], keys(restored[10:]), restored[10][0]) == (original, ["new"] * 6, end + 1)

        with blocking.Admin(new.bootstrap) as admin:
            new.node(admin.describe_topics(["t"])["t"].partitions[0].leader).stop()
        assert read(new.bootstrap, "t") == restored
        if buckets == "one bucket" and builds.missing(JAVA.language) is None:
            with client_running(JAVA, new.bootstrap) as java:
                fetched = java.fetch("t", 16)
            assert [each.offset for each in fetched][:5] == [0, 1, 2, 3, 4]
            assert all(each.value == value_of(each.key).decode() for each in fetched)
    assert problems(location) == problems(old_location) == []
