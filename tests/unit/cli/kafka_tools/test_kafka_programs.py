"""The programs of Apache Kafka's `bin` folder: what their options mean here, and which are refused."""

from __future__ import annotations

import shlex

import pytest

from barnabas.cli.failures import UsageError
from barnabas.cli.kafka_tools import translated
from barnabas.cli.kafka_tools.acls import acls
from barnabas.cli.kafka_tools.command import main
from barnabas.cli.kafka_tools.configs import configs
from barnabas.cli.kafka_tools.connection import addresses
from barnabas.cli.kafka_tools.console_consumer import console_consumer
from barnabas.cli.kafka_tools.console_producer import console_producer
from barnabas.cli.kafka_tools.consumer_groups import consumer_groups
from barnabas.cli.kafka_tools.formatter import Printer
from barnabas.cli.kafka_tools.options import table
from barnabas.cli.kafka_tools.patterns import topic_pattern
from barnabas.cli.kafka_tools.topics import Topic, topics
from barnabas.client.admin import ConfigValue, TopicDescription
from barnabas.client.admin_types import OngoingReassignment, PartitionReplicas
from barnabas.client.positions import ConsumerRecord
from barnabas.java.numbers import double_text

PROGRAMS = {
    "acls": acls,
    "groups": consumer_groups,
    "configs": configs,
    "producer": console_producer,
    "consumer": console_consumer,
    "topics": topics,
    "storage": translated.storage,
    "start": translated.server_start,
    "reassign": translated.reassign_partitions,
}
AT = "--bootstrap-server b:1"
CLUSTER = "--bootstrap b:1"


@pytest.mark.parametrize(
    ("program", "given", "meant"),
    [
        ("storage", "random-uuid", "format --random-cluster-id"),
        (
            "storage",
            "format -t ID -c FILE --standalone --ignore-formatted",
            "format --config=FILE --cluster-id=ID --standalone --ignore-formatted --override=node.id=7",
        ),
        ("start", "FILE --override a=b --override c=d", "server --config=FILE --override=a=b --override=c=d"),
        (
            "reassign",
            f"{AT} --generate --topics-to-move-json-file T --broker-list 1,2",
            f"reassign generate --brokers=1,2 --topics-file=T {CLUSTER}",
        ),
        (
            "reassign",
            f"{AT} --reassignment-json-file P --execute --throttle 1000 --additional",
            f"reassign execute P --throttle=1000 --additional --yes {CLUSTER}",
        ),
        ("reassign", f"{AT} --cancel --reassignment-json-file P", f"reassign cancel P --yes {CLUSTER}"),
        ("storage", "format -t -ID -c FILE", "format --config=FILE --cluster-id=-ID --override=node.id=7"),
        ("reassign", "-bootstrap-server=X://b:1 -list", f"reassign list {CLUSTER}"),
        ("reassign", f"{AT} --list", f"reassign list {CLUSTER}"),
    ],
)
def test_other_words_for_barnabas(program: str, given: str, meant: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KAFKA_NODE_ID", "7")
    assert PROGRAMS[program](shlex.split(given)) == shlex.split(meant)


@pytest.mark.parametrize(
    ("program", "given", "complaint"),
    [
        ("groups", f"{AT} --list --verbose", "--verbose"),
        ("groups", f"{AT} --describe --group g --execute", "--execute"),
        ("groups", f"{AT} --describe --group g --members --state", "--state"),
        ("topics", f"{AT} --list --under-replicated-partitions", "list has no"),
        ("topics", f"{AT} --delete --topic a --topic b", "twice"),
        ("topics", f"{AT} --create --topic a --partitions 2 --replica-assignment 1", "cannot be used"),
        ("consumer", f"{AT} --topic t --partition 0 --group g", "group"),
        ("consumer", f"{AT} --include t --partition 0", "--include"),
        ("consumer", f"{AT} --topic t --max-messages -2", "--max-messages"),
        ("consumer", f"{AT} --topic t --formatter my.Formatter", "my.Formatter"),
        ("consumer", f"{AT} --topic t --value-deserializer my.Avro", "my.Avro"),
        ("consumer", f"{AT} --topic t --property print.key=yes", "print.key"),
        ("consumer", f"{AT} --topic t --from-beginning --consumer-property auto.offset.reset=latest", "contradicts"),
        ("acls", f"{AT} --remove --topic t --operation Read", "--allow-principal"),
        ("acls", f"{AT} --remove --topic t --producer", "--allow-principal"),
        ("configs", f"{AT} --describe --topic t --add-config a=1", "--add-config"),
        ("configs", f"{AT} --describe --topic t --topic u", "only one"),
        ("configs", f"{AT} --alter --user u", "--add-config"),
        ("reassign", f"{AT} --generate --throttle 1", "--throttle"),
        ("start", "-daemon FILE", "background"),
        ("groups", f"{AT} --describe", "--group"),
        ("groups", "--list", "--bootstrap-server"),
        ("configs", f"{AT} --alter --entity-type topics --add-config a=1", "name an entity"),
        ("configs", f"{AT} --alter --entity-type clients --add-config a=1", "name an entity"),
        ("configs", f"{AT} --describe --entity-type topics --entity-default", "have defaults"),
        ("configs", f"{AT} --describe --user u --topic t", "a user and a client"),
        ("acls", f"{AT} --list --add --topic t", "--add"),
        ("acls", f"{AT} --add --topic t", "--allow-principal"),
        ("acls", f"{AT} --add --allow-principal User:a", "name a resource"),
        ("acls", f"{AT} --add --allow-principal User:a --topic t --operation Fly", "Fly"),
        ("acls", f"{AT} --add --allow-principal User:a --topic t --resource-pattern-type match", "prefixed"),
        ("acls", f"{AT} --add --allow-principal User:a --producer --group g", "--topic"),
        ("acls", f"{AT} --add --allow-principal User:a --consumer --topic t", "--group"),
        ("acls", f"{AT} --add --deny-principal User:a --consumer --topic t --group g", "only allow"),
        ("acls", f"{AT} --remove --topic t --principal User:a", "--list"),
        ("configs", f"{AT} --alter --topic t --add-config a", "'a' is not name=value"),
        ("producer", f"{AT} --topic t --property parse.header=true", "parse.header"),
        ("producer", f"{AT} --topic t --producer-property partitioner.class=x", "partitioner.class"),
        ("storage", "random-uuid --standalone", "--standalone"),
        ("storage", "info", "info"),
        ("reassign", f"{AT} --execute", "--reassignment-json-file"),
    ],
)
def test_refused(program: str, given: str, complaint: str) -> None:
    with pytest.raises(UsageError, match=complaint):
        PROGRAMS[program](shlex.split(given))


@pytest.mark.parametrize(
    ("pattern", "matching"),
    [
        ("'a.b'", "a.b axb"),
        ('"ab, a1"', "a1 ab"),
        (r"\Qa.b\E", "a.b"),
        (r"\p{Alpha}{2,3}", "ab axb"),
        (r"a[\p{Digit}b]", "a1 ab"),
        (r"a[a-z0-9&&[^b]]", "a1"),
        (r"a[^\d]b?", "a.b ab axb"),
        (r"(?<first>a)\P{Alpha}.*\z", "a.b a1"),
        ("(?i)AB", "ab"),
    ],
)
def test_patterns_as_java_reads_them(pattern: str, matching: str) -> None:
    assert list(filter(topic_pattern(pattern).fullmatch, ["a.b", "a1", "ab", "axb"])) == matching.split()


def test_addresses_as_java_reads_them() -> None:
    given = ":1, SASL_SSL://k:2 my-listener://[::1]:3,PLAINTEXT://:4,::1:5,k"
    assert addresses(given) == "localhost:1,k:2,[::1]:3,localhost:4,[::1]:5,k"


def test_a_pattern_that_is_none() -> None:
    assert topic_pattern("a.*,b").fullmatch("b")
    with pytest.raises(UsageError, match="--topic"):
        topic_pattern("a(")


def test_mistakes_end_a_program_with_one_line(capsys: pytest.CaptureFixture[str]) -> None:
    for arguments in (["kafka-topics.sh", "--zookeeper", "z:2181", "--list"], ["kafka-mirror-maker", "--list"]):
        with pytest.raises(SystemExit) as ended:
            main(arguments)
        assert ended.value.code == 2
        [line] = capsys.readouterr().err.splitlines()
        assert line.startswith(f"{arguments[0]}: ")


SETTINGS = [
    ConfigValue("min.insync.replicas", "2", "default", False, False),
    ConfigValue("retention.ms", "1000", "topic", False, False),
]
PARTITIONS = {
    0: PartitionReplicas(1, 5, (1, 2, 3), (1, 2, 3), (), (), ()),
    1: PartitionReplicas(2, 5, (2, 3, 1), (2, 1), (3,), (), ()),
    2: PartitionReplicas(-1, 5, (3, 1, 2), (), (), (3,), ()),
}


def test_a_topic_as_kafka_describes_it() -> None:
    moving = {("t", 0): OngoingReassignment((1, 2, 3), (3,), (1,))}
    topic = Topic(TopicDescription("t", "id", False, {}), SETTINGS, PARTITIONS, moving)
    assert topic.line == "Topic: t\tTopicId: id\tPartitionCount: 3\tReplicationFactor: 2\tConfigs: retention.ms=1000\n"
    moved, lacking, offline = topic.partition_lines()
    assert moved == (
        "\tTopic: t\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3"
        "\tAdding Replicas: 3\tRemoving Replicas: 1\tElr: \tLastKnownElr: \n"
    )
    assert lacking == "\tTopic: t\tPartition: 1\tLeader: 2\tReplicas: 2,3,1\tIsr: 2,1\tElr: 3\tLastKnownElr: \n"
    assert "Leader: none" in offline


@pytest.mark.parametrize(
    ("name", "partitions"),
    [
        ("--under-replicated-partitions", "12"),
        ("--unavailable-partitions", "2"),
        ("--under-min-isr-partitions", "2"),
        ("--at-min-isr-partitions", "1"),
    ],
)
def test_only_some_partitions(name: str, partitions: str) -> None:
    topic = Topic(TopicDescription("t", "id", False, {}), SETTINGS, PARTITIONS, {})
    lines = topic.partition_lines([name], {1, 2, 3})
    assert "".join(line.split("\t")[2].removeprefix("Partition: ") for line in lines) == partitions


def test_the_table_of_lags() -> None:
    rows = [["GROUP", "TOPIC", "LAG"], ["g", "a-long-topic-name", None]]
    assert table(rows, (7, 15, 15)) == ["GROUP   TOPIC             LAG", "g       a-long-topic-name -"]


def test_records_as_kafka_prints_them() -> None:
    record = ConsumerRecord("t", 1, 7, 123, b"k", None, [("a", b"1"), ("b", None)])
    assert Printer({}).line(record) == b"null\n"
    everything = {f"print.{each}": "true" for each in ("timestamp", "partition", "offset", "headers", "key")}
    shown = Printer({**everything, "key.separator": "|", "null.literal": "-"}).line(record)
    assert shown == b"CreateTime:123|Partition:1|Offset:7|a:1,b:-|k|-\n"
    with pytest.raises(UsageError, match=r"print\.color"):
        Printer({"print.color": "true"})


@pytest.mark.parametrize(
    ("number", "text"),
    [(0.0, "0.0"), (1024, "1024.0"), (0.5, "0.5"), (10_485_760, "1.048576E7"), (1e7, "1.0E7"), (0.0001, "1.0E-4")],
)
def test_numbers_as_java_prints_them(number: float, text: str) -> None:
    assert double_text(number) == text
