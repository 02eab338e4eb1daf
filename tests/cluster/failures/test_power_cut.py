"""All three brokers die, and their logs end at different records, as after a power cut with write caching."""

import os

import pytest
from confluent_kafka import Producer

from barnabas.testing import cluster
from tests.cluster.failures.test_self_repair import TOPIC, barnabas, doctor, segment
from tests.support.cli.command_harness import run_here
from tests.support.waiting import SECONDS, eventually
from tests.support.workloads.producer import create_topic, read_all, wait_for_isr

pytestmark = [pytest.mark.cluster, pytest.mark.costly]

RECORDS = [(offset, b"record %d" % offset) for offset in range(3)]


def cut_power(running):
    """The first broker keeps one record, the second two, and the third all."""
    create_topic(running.bootstrap, TOPIC, replication=3, config={"min.insync.replicas": "2", "write.caching": "true"})
    wait_for_isr(running.bootstrap, TOPIC, 3)
    producer, sizes = Producer({"bootstrap.servers": running.bootstrap, "enable.idempotence": True}), []
    for _, value in RECORDS:
        producer.produce(TOPIC, value)
        assert producer.flush(SECONDS) == 0
        sizes.append(segment(running.brokers[0], 0).stat().st_size)
    for node in running.brokers:
        node.kill()
    for node, size in zip(running.brokers, sizes, strict=True):
        os.truncate(segment(node, 0), size)
    return running.brokers


def test_the_longest_log_leads_whichever_host_boots_last():
    with cluster(brokers=3) as running:
        for node in reversed(cut_power(running)):
            node.start()
        wait_for_isr(running.bootstrap, TOPIC, 3)
        assert read_all(running.bootstrap, TOPIC)[0] == RECORDS
        assert TOPIC not in barnabas(running, "topic losses")


def test_a_latecomer_quarantines_what_the_others_have_given_up():
    with cluster(brokers=3) as running:
        *others, late = cut_power(running)
        for node in others:
            node.start()
        eventually(
            lambda: f"barnabas topic repair {TOPIC} --accept-loss" in doctor(running), "doctor names the command"
        )
        barnabas(running, f"topic repair {TOPIC} --accept-loss")
        late.start()
        wait_for_isr(running.bootstrap, TOPIC, 3)
        assert read_all(running.bootstrap, TOPIC)[0] == RECORDS[:2]
        (kept,) = late.directory.glob(f"{TOPIC}-0/*.quarantined")
        assert "record 2" in run_here("log", "dump", "--records", str(kept)).stdout
        assert TOPIC in barnabas(running, "topic losses")
        barnabas(running, f"topic losses {TOPIC} --acknowledge")
        assert not kept.exists()
