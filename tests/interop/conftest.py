"""What the tests beside Apache Kafka share: clusters and tools that are started once, and how they are ended early."""

from __future__ import annotations

import gc
import signal
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.interop.comparison.case import SAID_AT_THE_END
from tests.support.client import queue_suite
from tests.support.kafka import apache_kafka
from tests.support.kafka.apache_kafka import ApacheKafka
from tests.support.kafka.one_broker import OneBroker, one_apache_kafka
from tests.support.kafka.one_broker import one_barnabas as one_barnabas_started
from tests.support.kafka.tools import Tools, kafka_tools, missing
from tests.support.seaweedfs import SeaweedFS, running_seaweedfs
from tests.support.seaweedfs import missing as seaweedfs_missing

# Records of old times stay; the cleaner is soon at work.
FILES_SETTINGS = {"log.retention.ms": "-1", "log.cleaner.backoff.ms": "200"}
SHARED = ("sides", "one_kafka", "kafka_of_one", "tools", "barnabas", "seaweedfs")
"""Fixtures of more than one file. The first that a file has says with which others it stays together."""
LONG = ("test_comparison.py", "test_comparison_with_authorizer.py", "test_client_suite_by_release.py")
"""These files take minutes each. They start first, so that no worker begins one when the others are nearly done."""
GROUP = pytest.StashKey[str]()


def pytest_configure() -> None:
    """SIGTERM ends the tests as Ctrl-C does, so that their clusters end as well."""
    signal.signal(signal.SIGTERM, lambda *_: pytest.exit("terminated", 128 + signal.SIGTERM))


@pytest.hookimpl(tryfirst=True)  # before pytest-xdist reads the groups
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Files that share something stay together where tests run side by side: it is started once, and one uses it."""
    fixtures: dict[Path, set[str]] = defaultdict(set)
    ours = [item for item in items if item.path.is_relative_to(Path(__file__).parent)]
    for item in ours:
        fixtures[item.path].update(getattr(item, "fixturenames", ()))
    for item in ours:
        group = next((name for name in SHARED if name in fixtures[item.path]), item.path.stem)
        if item.path.parent.name == "console":  # they share a browser, and ask for the cluster only when they run
            group = "kafka_of_one"
        item.stash[GROUP] = group
        item.add_marker(pytest.mark.xdist_group(group))
    items.sort(key=lambda item: item.path.name not in LONG)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """A worker ends all fixtures after each group. Otherwise it would keep every JVM that it has ever started."""
    if nextitem is None or not hasattr(item.config, "workerinput"):
        return None
    if item.stash.get(GROUP, None) == nextitem.stash.get(GROUP, None):
        return None
    item.config.hook.pytest_runtest_protocol(item=item, nextitem=None)
    gc.collect()  # a forgotten client would keep connecting to ports that the next cluster may get
    return True


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for report in terminalreporter.getreports("passed"):
        for name, text in report.user_properties:
            if name == SAID_AT_THE_END:
                terminalreporter.write_line(str(text))


@pytest.fixture(scope="session")
def tools(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tools]:
    """Apache Kafka's tools, all in one JVM."""
    if (lacking := missing()) is not None:
        pytest.skip(lacking)
    with kafka_tools(tmp_path_factory.mktemp("kafka-tools") / "log") as running:
        yield running


@pytest.fixture(scope="session")
def kafka_of_one() -> Iterator[ApacheKafka]:
    """A controller and a broker of Apache Kafka that nobody stops."""
    yield from _kafka_of_one()


@pytest.fixture(scope="module")
def own_kafka() -> Iterator[ApacheKafka]:
    """The same without what other files leave behind, which the doctor would judge."""
    yield from _kafka_of_one()


def _kafka_of_one() -> Iterator[ApacheKafka]:
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    state_topic = (
        f"share.coordinator.state.topic.{name}=1" for name in ("replication.factor", "min.isr", "num.partitions")
    )
    overrides = (*queue_suite.OVERRIDES, *state_topic)
    with apache_kafka.apache_kafka(brokers=1, controllers=1, overrides=overrides) as running:
        yield running


@pytest.fixture(scope="session")
def one_kafka() -> Iterator[OneBroker]:
    """Apache Kafka for those who exchange its files."""
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    with one_apache_kafka(FILES_SETTINGS) as running:
        yield running


@pytest.fixture(scope="session")
def one_barnabas() -> Iterator[OneBroker]:
    """Barnabas for those who exchange its files."""
    with one_barnabas_started(FILES_SETTINGS) as running:
        yield running


@pytest.fixture(scope="session")
def seaweedfs() -> Iterator[SeaweedFS]:
    """An S3 server. A test that kills it starts it again."""
    if (lacking := seaweedfs_missing()) is not None:
        pytest.skip(lacking)
    with running_seaweedfs() as running:
        yield running
