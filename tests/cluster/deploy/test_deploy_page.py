"""docs/operate/deploy.md: its files and commands start a cluster, which is restarted node by node while a client works.

Only what a machine has once is replaced: the hosts are addresses of this one, and ports and directories are free ones.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from barnabas.client.admin import NewTopic
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.testing.processes import free_base_port
from tests.support.cli.dev_harness import SECONDS
from tests.support.deploy.deploy_page import DeployedHost, Unit
from tests.support.tiers import sample

pytestmark = pytest.mark.cluster

HOSTS = (1, 2, 3)


def host(number: int, base_port: int, directory: Path) -> DeployedHost:
    """One of the three hosts, which is an address of this one."""
    ports = ((9092, 0), (9093, 100), (9292, 200), (9393, 300))
    return DeployedHost(
        number,
        directory,
        {
            "0.0.0.0": f"127.0.0.{number}",
            **{f"node-{each}.example": f"127.0.0.{each}" for each in HOSTS},
            **{f":{port}": f":{base_port + offset}" for port, offset in ports},
        },
    )


@contextmanager
def a_producer_at_work(bootstrap: str) -> Iterator[list[int]]:
    """One that sends record after record. An error ends the test."""
    sent: list[int] = []
    ended = threading.Event()
    errors: list[Exception] = []

    def work() -> None:
        with Producer(bootstrap) as producer:
            while not ended.wait(0.05):
                try:
                    producer.send("t", b"%d" % len(sent), partition=0)
                except Exception as error:  # noqa: BLE001 - the test shows it
                    errors.append(error)
                    return
                sent.append(len(sent))

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield sent
    finally:
        ended.set()
        thread.join()
    assert not errors, errors


@pytest.mark.costly
@pytest.mark.parametrize(
    "roles", sample([["broker,controller"], ["controller", "broker"]], every=2, rest=pytest.mark.proof), ids="-".join
)
def test_the_page_starts_and_restarts_a_cluster(roles: list[str], tmp_path: Path) -> None:
    base_port = free_base_port(1, 1)
    hosts = [host(number, base_port, tmp_path) for number in HOSTS]
    with ExitStack() as stack:
        units: list[Unit] = []
        for role in roles:
            for each in hosts:
                each.write(role)
                each.format(role)
            started = [Unit(each, role, is_forked=each.number > 1) for each in hosts]
            units += started
            for unit in started:
                stack.callback(unit.end)
                unit.start()
            for unit in started:
                unit.wait_ready()

        bootstrap = ",".join(f"127.0.0.{number}:{base_port}" for number in HOSTS)
        with Admin(bootstrap, timeout=SECONDS) as admin:
            admin.call(lambda admin: admin.create_topics([NewTopic("t", 1)]))
        with a_producer_at_work(bootstrap) as sent:
            for number, unit in enumerate(units):
                before = len(sent)
                unit.stop()
                unit.start()
                unit.wait_ready()
                if number == 0:
                    hosts[0].restarted()
                else:
                    hosts[0].restarted_again()
                assert len(sent) > before, "the producer went on"
        with Consumer(bootstrap) as consumer:
            consumer.assign({("t", 0): "earliest"}, stop_at_end=True)
            assert [int(record.value or b"-1") for record in consumer] == sent
