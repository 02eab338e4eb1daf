"""What hands type that know other tools means what it means there; nothing else changes its meaning."""

from __future__ import annotations

import pytest
from typer.main import get_command

from barnabas.cli.arguments import aliases
from barnabas.cli.main import app
from barnabas.client.consumer.fetcher import ConsumerRecord
from barnabas.client.errors import ClientError
from tests.support.cli.command_harness import FakeAdmin, FakeConsumer, FakeProducer, Run, options_of, partition


@pytest.mark.parametrize(
    "line",
    [
        "topic list --bootstrap b:1 --json",
        "topics list --bootstrap b:1 --json",
        "topic ls --bootstrap b:1 --json",
        "--bootstrap b:1 topic list --json",
        "--bootstrap=b:1 --json topic list",
        "--json --timeout 3 --bootstrap-server b:1 topics --json list",
        "topic --bootstrap b:1 list --json",
        "topic list --bootstrap-server b:1 --json",
        "topic list --bootstrap-server=b:1 --json",
        "topic list -b b:1 --json",
        "topic list --brokers b:1 --json",
        "topic --bootstrap-server b:1 --list --json",
        "topic --list --json --bootstrap-server b:1",
    ],
)
def test_one_list_of_topics(run: Run, admin: FakeAdmin, line: str) -> None:
    admin.add("t", partition(1))
    assert [topic["name"] for topic in run(*line.split()).json] == ["t"]
    assert admin.opened_with[0] == "b:1"


@pytest.mark.parametrize(
    "line",
    [
        "topic create t --partitions 2 --replication-factor 3 --config a=b",
        "topic --create --topic t --partitions 2 --replication-factor 3 --config a=b",
        "topic --bootstrap-server b:1 --topic t --create --partitions 2 --replication-factor 3 --config a=b",
        "topic create t -p 2 -r 3 -c a=b",
        "topic create --topic=t -p 2 --replicas 3 -c a=b",
    ],
)
def test_one_new_topic(run: Run, admin: FakeAdmin, line: str) -> None:
    assert run(*line.split()).code == 0
    [(_, [new], _)] = admin.calls
    assert (new.name, new.partitions, new.replication_factor, new.configs) == ("t", 2, 3, {"a": "b"})


@pytest.mark.parametrize(
    "line",
    [
        "consume t --from beginning --max-records 1 --partition 0",
        "consume t --from-beginning -n 1 --partition 0",
        "consume --topic t --from-beginning --max-messages 1 --partition 0",
        "consume -b b:1 -t t -o beginning -c 1 -p 0 -e",
        "consume t --offset earliest -n 1 -p 0",
        "consume t --offset=earliest --num=1 -p 0",
    ],
)
def test_one_record(run: Run, consumer: FakeConsumer, line: str) -> None:
    consumer.records = [ConsumerRecord("t", 0, offset, 1, None, b"v", []) for offset in range(3)]
    assert run(*line.split()).out == "v\n"
    assert consumer.assigned == [({("t", 0): "earliest"}, True)]


def test_values_that_look_like_options_stay_values(run: Run, producer: FakeProducer) -> None:
    assert run("produce", "t", "--key-separator", "-t", "--null", "--topic", stdin=b"a-t--topic\n").code == 0
    assert [(record.key, record.value) for record in producer.sent] == [(b"a", None)]
    assert run("produce", "--", "-t", stdin=b"x\n").code == 0
    assert producer.sent[-1].topic == "-t"


def test_a_commands_own_options_come_first(run: Run, admin: FakeAdmin) -> None:
    """--topic is an option of `group lag`, and --delete one of `config alter`."""
    assert "which topics?" in run("group", "reset-offsets", "g", "--to-earliest").err
    run("config", "alter", "topic", "t", "--delete", "a")
    assert admin.calls[-1][2] == {"t": {"a": None}}
    admin.broken = ClientError("asked")
    assert "asked" in run("group", "reset-offsets", "-g", "g", "--topic", "t", "--to-earliest").err


@pytest.mark.parametrize("line", ["-h", "help", "topic -h", "help topic", "topic list -h", "help topics ls", "dev -h"])
def test_help(run: Run, line: str) -> None:
    result = run(*line.split())
    assert (result.code, result.err) == (0, "")
    assert result.out.startswith("Usage: barnabas ")


def test_versions(run: Run) -> None:
    assert {run(word).out for word in ("--version", "-V", "version")} == {run("--version").out}


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("--bootstrap b:1", "Usage"),
        ("--bootstrap", "--bootstrap"),
        ("--bootstrap b:1 size", "No such option: --bootstrap"),
        ("consume t -n", "--max-records"),
        ("topic list --max-records 1", "--max-records"),
    ],
)
def test_what_lacks_something_is_still_wrong(run: Run, admin: FakeAdmin, line: str, hint: str) -> None:
    result = run(*line.split())
    assert (result.code, result.out) == (2, "")
    assert hint in result.err


def test_every_habit_has_a_command_and_hides_none_of_its_options() -> None:
    own = {" ".join(names): options for names, options in options_of(get_command(app)).items()}
    for path, table in aliases._OPTIONS.items():
        assert not table.keys() & own[path]
        assert {words[0] for words in table.values() if words} <= own[path]
