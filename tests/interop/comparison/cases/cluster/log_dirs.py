"""AlterReplicaLogDirs and DescribeLogDirs. Each cluster has its own directories: `<0>` stands for one of broker 1's."""

from __future__ import annotations

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_replica_log_dirs import AlterReplicaLogDirsRequest
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.build import NO_TOPIC, batch, produce
from tests.interop.comparison.talk import Talk


def directory(talk: Talk, broker: int = 1) -> str:
    """The log directory of a broker."""
    return str(talk.quietly(DescribeLogDirsRequest(topics=[]), 5, broker).results[0].log_dir)


def alter(path: str, *parts: tuple[str, int]) -> AlterReplicaLogDirsRequest:
    """Parts are (topic, partition)."""
    new = AlterReplicaLogDirsRequest
    topics = [new.AlterReplicaLogDirTopic(name=name, partitions=[partition]) for name, partition in parts]
    return new(dirs=[new.AlterReplicaLogDir(path=path, topics=topics)])


@case(1, 2)
def replicas_to_other_directories(talk: Talk, version: int) -> None:
    topic = talk.create()
    talk.ask(alter(directory(talk), (topic.name, 0)), version)
    for path in ("/no/such/directory", "", "relative"):
        talk.ask(alter(path, (topic.name, 0)), version)


@case(2)
def replicas_that_are_not_there(talk: Talk, version: int) -> None:
    elsewhere, path = talk.create(replicas=[2, 3]), directory(talk)
    for name, partition in ((elsewhere.name, 0), (elsewhere.name, 1), (NO_TOPIC.name, 0), ("", 0), ("t" * 249, 0)):
        talk.ask(alter(path, (name, partition)), version)
    talk.ask(alter("/no/such/directory", (NO_TOPIC.name, 0)), version)
    talk.ask(AlterReplicaLogDirsRequest(), version)


@case(1, 2, 3, 4, 5)
def what_lies_in_a_directory(talk: Talk, version: int) -> None:
    topic = talk.create(partitions=2)
    talk.quietly(produce(9, topic, batch(b"a", b"b")), 9)
    new = DescribeLogDirsRequest.DescribableLogDirTopic
    for wanted in ([new(topic=topic.name, partitions=[0, 1, 2])], [new(topic=NO_TOPIC.name, partitions=[0])], []):
        answer = talk.quietly(DescribeLogDirsRequest(topics=wanted), version)
        for result in answer.results:
            result.log_dir = "<0>"
            result.total_bytes, result.usable_bytes = (
                min(each, 1) for each in (result.total_bytes, result.usable_bytes)
            )
        talk.note_answer("DescribeLogDirs", answer, version)


@case(5)
def cordoned_directories(talk: Talk, version: int) -> None:
    topic, path = talk.create(replicas=[3]), directory(talk, 3)

    def cordon(value: str) -> None:
        change = IncrementalAlterConfigsRequest.AlterableConfig(name="cordoned.log.dirs", value=value)
        resource = IncrementalAlterConfigsRequest.AlterConfigsResource(
            resource_type=4, resource_name="3", configs=[change]
        )
        talk.ask(IncrementalAlterConfigsRequest(resources=[resource]), 1, broker=3)

    def is_cordoned() -> bool:
        answer = talk.quietly(DescribeLogDirsRequest(topics=[]), version, 3)
        return bool(answer.results[0].is_cordoned)

    def takes_replicas() -> bool:
        """Whether the controller has heard, from a later heartbeat of the broker, that a directory is free again."""
        assignment = CreateTopicsRequest.CreatableReplicaAssignment(partition_index=0, broker_ids=[3])
        wanted = CreateTopicsRequest.CreatableTopic(
            name=talk.name("next"), num_partitions=-1, replication_factor=-1, assignments=[assignment]
        )
        answer = talk.quietly(CreateTopicsRequest(topics=[wanted], timeout_ms=30_000, validate_only=True), 7)
        return bool(answer.topics[0].error_code == ErrorCode.NONE)

    cordon("/no/such/directory")
    cordon(path)
    talk.wait_until(is_cordoned)
    talk.ask(alter(path, (topic.name, 0)), 2, broker=3)
    cordon("")
    talk.wait_until(lambda: not is_cordoned())
    cordon("*")
    talk.wait_until(is_cordoned)
    cordon("")
    talk.wait_until(lambda: not is_cordoned())
    talk.wait_until(takes_replicas)  # the cases after this one create topics there
