"""The examples of the client's guide with brokers of Apache Kafka of other releases, the oldest with ZooKeeper."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.client import asyncio_page, column_suite, group_suite, kinds
from tests.support.client.guide import EXAMPLES, GIVEN, run_example
from tests.support.client.kinds import KINDS
from tests.support.kafka import apache_kafka
from tests.support.kafka.older_broker import kafka_of_release
from tests.support.tiers import one_in_turn

pytestmark = pytest.mark.costly

RELEASES = ("2.8.2", "3.9.1", "4.4.0")


@pytest.fixture(scope="module", params=one_in_turn(RELEASES))
def bootstrap(request: pytest.FixtureRequest) -> Iterator[str]:
    """A broker with the records that the examples read."""
    if why := apache_kafka.missing():
        pytest.skip(why)
    with kafka_of_release(request.param) as running:
        for example in GIVEN:
            run_example(example, running)
        yield running


@pytest.mark.parametrize("example", EXAMPLES, ids=range(len(EXAMPLES)))
@pytest.mark.parametrize("kind", KINDS)
def test_the_examples_work(bootstrap: str, kind: str, example: str) -> None:
    run_example(example, bootstrap, kind)


def test_the_examples_for_asyncio_work(bootstrap: str, capsys: pytest.CaptureFixture[str]) -> None:
    page = asyncio_page
    page.run(bootstrap, page.FIRST, page.CALLBACKS, page.WITH_AIOKAFKA, page.MOVED)
    assert capsys.readouterr().out.splitlines() == ["b'hello, Ada'", "the group has committed {}", "[3, 4]", "[3, 4]"]


@pytest.mark.parametrize("name", [name for name in group_suite.checks() if not name.startswith("consumer")])
def test_classic_groups(bootstrap: str, name: str) -> None:
    kinds.run("trio", group_suite.checks()[name], bootstrap)


def test_the_examples_for_groups_work(bootstrap: str) -> None:
    for example in group_suite.EXAMPLES:
        run_example(example, bootstrap)


@pytest.mark.parametrize("name", column_suite.CHECKS)
@pytest.mark.parametrize("kind", ["trio", *(pytest.param(each, marks=pytest.mark.proof) for each in KINDS[1:])])
def test_columns_and_statistics(bootstrap: str, kind: str, name: str) -> None:
    kinds.run(kind, column_suite.CHECKS[name], bootstrap)


def test_the_examples_for_columns_and_statistics_work(bootstrap: str) -> None:
    column_suite.run_examples(bootstrap, "trio")
