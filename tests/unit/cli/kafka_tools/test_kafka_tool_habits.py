"""Options and properties that Kafka's programs accept, and that scripts therefore give."""

import shlex

import pytest

from barnabas.cli.kafka_tools.console_producer import Reader, console_producer
from barnabas.cli.kafka_tools.consumer_groups import consumer_groups

AT = "--bootstrap-server 127.0.0.1:1"


@pytest.mark.parametrize(
    "given", ["--describe --all-groups --all-topics", "--delete-offsets --group g --topic t --execute"]
)
def test_options_that_say_what_an_action_does_anyway(given: str, monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []
    monkeypatch.setattr("barnabas.cli.kafka_tools.consumer_groups.with_admin", lambda _, work: asked.append(work))
    consumer_groups(shlex.split(f"{AT} {given}"))
    assert len(asked) == 1


def test_tuning_that_kafka_accepts(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    asked = []
    monkeypatch.setattr("barnabas.cli.kafka_tools.console_producer.in_trio", lambda *given: asked.append(given[2]))
    console_producer(shlex.split(f"{AT} --topic t --batch-size 0 --producer-property enable.metrics.push=false"))
    assert asked == [{"batch_size": 1}]
    assert "enable.metrics.push" in capsys.readouterr().err


@pytest.mark.parametrize(("separator", "line"), [(r"\|", b"a:1|b:2|"), ("|", b"a:1|b:2"), (", *", b"a:1,  b:2")])
def test_headers_are_split_as_in_java(separator: str, line: bytes) -> None:
    reader = Reader({"parse.headers": "true", "headers.separator": separator})
    assert list(reader.parse(line + b"\tv").headers) == [("a", b"1"), ("b", b"2")]
