"""With no option, the commands print no aborted record, and a new group misses no record."""

import pytest

from barnabas.cli.kafka_tools.command import main
from barnabas.client.blocking import Producer
from tests.support.cli.command_harness import run_here

pytestmark = [pytest.mark.cluster, pytest.mark.barnabas(topics={"payments": 1})]


@pytest.fixture
def paid(barnabas):
    with Producer(barnabas.bootstrap, transactional_id="till") as producer:
        for value in b"aborted", b"paid", b"aborted":
            producer.begin_transaction()
            producer.send("payments", value)
            producer.commit_transaction() if value == b"paid" else producer.abort_transaction()
        producer.begin_transaction()
        producer.send("payments", b"open")
        yield barnabas.bootstrap
        producer.abort_transaction()


@pytest.mark.parametrize("options", ["", "--group books", "--queue books"])
def test_consume_prints_what_is_committed_and_ends_at_an_open_transaction(paid, options):
    done = run_here("consume", "payments", "--bootstrap", paid, *options.split())
    assert (done.returncode, done.stdout) == (0, "paid\n"), done.stderr


def test_consume_prints_all_records_on_request(paid):
    done = run_here("consume", "payments", "--bootstrap", paid, "--isolation-level", "read_uncommitted")
    assert done.stdout.split() == ["aborted", "paid", "aborted", "open"]


@pytest.mark.parametrize(
    ("options", "printed"),
    [
        ("--group books --max-messages 1", "paid\n"),
        ("--from-beginning --isolation-level read_uncommitted --max-messages 1", "aborted\n"),
        ("--group books --consumer-property auto.offset.reset=latest --timeout-ms 2000", ""),
        ("--timeout-ms 2000", ""),
    ],
)
def test_kafkas_console_consumer_begins_at_the_start_only_if_it_keeps_its_progress(paid, options, printed):
    arguments = ["kafka-console-consumer", "--bootstrap-server", paid, "--topic", "payments", *options.split()]
    done = run_here(*arguments, program=main)
    assert (done.returncode, done.stdout) == (0, printed), done.stderr
