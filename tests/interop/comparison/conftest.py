"""The two clusters of the comparison: of one shape and with the same settings, or ones that run already."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator, Mapping

import pytest

from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from barnabas.testing import cluster
from tests.interop.comparison.judge import RECORDED, Judge
from tests.interop.comparison.talk import PATIENCE_SECONDS, Side
from tests.support.kafka import apache_kafka

Sides = tuple[Judge, Side | None]
"""Apache Kafka, and Barnabas unless it is left out."""
COORDINATOR_SECONDS = 120.0
SHARE_COORDINATORS = 3
SETTINGS = {
    **apache_kafka.PATIENT,
    # Cases write records of fixed, old times.
    "log.retention.ms": "-1",
    # Other than the default, to be seen where it counts.
    "num.partitions": "2",
    # Members of groups come and go quickly.
    "group.initial.rebalance.delay.ms": "0",
    "group.min.session.timeout.ms": "300",
    "group.max.size": "5",
    "group.consumer.max.size": "4",
    "offsets.topic.num.partitions": "5",
    "share.coordinator.state.topic.num.partitions": str(SHARE_COORDINATORS),
    "share.coordinator.snapshot.update.records.per.snapshot": "20",
    # Cases compare the records of share partitions, which only their own requests may change.
    "share.coordinator.cold.partition.snapshot.interval.ms": "86400000",
    "share.coordinator.state.topic.prune.interval.ms": "86400000",
    # Transactions time out soon after their time is over.
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200",
}
GUARDED = {
    **SETTINGS,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
AS_KAFKA = {
    "barnabas.kafka.defaults": "true",
    # A broker that a case has restarted would get its leaderships back after five seconds, and so take the coordinator
    # away from whichever case runs then. Apache Kafka looks only every five minutes.
    "auto.leader.rebalance.enable": "false",
}
"""For Barnabas alone."""


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("comparison with Apache Kafka")
    group.addoption("--kafka", metavar="BOOTSTRAP", help="use this running Apache Kafka")
    group.addoption("--barnabas", metavar="BOOTSTRAP", help="use this running Barnabas; 'none': ask Apache Kafka alone")
    group.addoption("--answers", action="store_true", help="print what was answered")


@pytest.fixture(scope="session")
def sides(request: pytest.FixtureRequest) -> Iterator[Sides]:
    yield from both_sides(request, "plain", SETTINGS)


def both_sides(request: pytest.FixtureRequest, name: str, settings: Mapping[str, str]) -> Iterator[Sides]:
    """Clusters with these settings, unless the options name others. `name` is the folder of Kafka's answers."""
    kafka, barnabas = (request.config.getoption(option, default=None) for option in ("--kafka", "--barnabas"))

    def ready(side: Side) -> Side:
        stack.callback(side.close)
        wait_for_producer_ids(side)
        wait_for_coordinators(side)
        return side

    with contextlib.ExitStack() as stack:
        judge = Judge(RECORDED / name, settings, lambda: ready(_apache_kafka(stack, kafka, settings)), request.config)
        yield judge, None if barnabas == "none" else ready(_barnabas(stack, barnabas, settings))


def _apache_kafka(stack: contextlib.ExitStack, bootstrap: str | None, settings: Mapping[str, str]) -> Side:
    """The cluster at `bootstrap`, or one of our own."""
    if bootstrap is not None:
        return Side("Apache Kafka", bootstrap.split(","))
    if (missing := apache_kafka.missing()) is not None:
        pytest.skip(missing)
    overrides = tuple(f"{name}={value}" for name, value in settings.items())
    running = stack.enter_context(apache_kafka.apache_kafka(controllers=1, overrides=overrides))
    return Side("Apache Kafka", running.bootstrap.split(","), running.restart)


def _barnabas(stack: contextlib.ExitStack, bootstrap: str | None, settings: Mapping[str, str]) -> Side:
    """The cluster at `bootstrap`, or one of our own."""
    if bootstrap is not None:
        return Side("Barnabas", bootstrap.split(","))
    running = stack.enter_context(cluster(brokers=3, controllers=1, settings={**settings, **AS_KAFKA}))

    def restart(broker: int, while_down: Callable[[], None]) -> None:
        running.node(broker).stop()
        while_down()
        running.node(broker).start()

    return Side("Barnabas", running.bootstrap.split(","), restart)


def wait_for_producer_ids(side: Side) -> None:
    """Each broker asks the controller for a block of them when it is first asked for one."""
    request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=60_000)
    for broker in range(1, len(side.addresses) + 1):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while side.wire(broker).ask(request, 0, InitProducerIdResponse).error_code:
            assert time.monotonic() < deadline, f"{side.name} gives no producer ids"
            time.sleep(0.05)


def wait_for_coordinators(side: Side) -> None:
    """Their topics are created when somebody first asks for one, which takes Apache Kafka long on a busy machine."""
    deadline = time.monotonic() + COORDINATOR_SECONDS
    for key_type in (0, 1, 2):
        request = FindCoordinatorRequest(key_type=key_type, coordinator_keys=["any:AAAAAAAAAAAAAAAAAAAAAQ:0"])
        while side.wire(1).ask(request, 6, FindCoordinatorResponse).coordinators[0].error_code:
            assert time.monotonic() < deadline, f"{side.name} has no coordinators"
            time.sleep(0.05)
