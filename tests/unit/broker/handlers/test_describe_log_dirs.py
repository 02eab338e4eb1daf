"""DescribeLogDirs: directories, replicas, room, and what Barnabas adds."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from barnabas.broker.handlers.cluster.describe_log_dirs import DescribeLogDirsHandler
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest, DescribeLogDirsResponse
from barnabas.runtime.environment import in_thread
from barnabas.storage.disk.disk import StorageError
from tests.support.nodes.broker_harness import NOW_MS, BrokerHarness, FakeRequest, batch, damage

Asked = DescribeLogDirsRequest.DescribableLogDirTopic


async def described(broker: BrokerHarness, topics: list[Asked] | None = None, version: int = 5) -> Any:
    request = FakeRequest(DescribeLogDirsRequest(topics=topics), version)
    await DescribeLogDirsHandler(broker.manager, in_thread).handle(request)  # type: ignore[arg-type]
    return request.response


def sizes(response: Any) -> dict[tuple[str, int], int]:
    return {
        (topic.name, part.partition_index): part.partition_size
        for result in response.results
        for topic in result.topics
        for part in topic.partitions
    }


@pytest.fixture
def filled(broker: BrokerHarness) -> BrokerHarness:
    broker.create_topic("t", partitions=2)
    broker.create_topic("u")
    broker.produce(("t", 0, batch(b"value")))
    return broker


@pytest.mark.parametrize("version", range(1, 6))
async def test_the_replicas_of_each_directory(filled: BrokerHarness, tmp_path: Path, version: int) -> None:
    response = await described(filled, version=version)
    (result,) = response.results
    assert (result.error_code, result.log_dir) == (0, str(tmp_path / "data"))
    assert sizes(response) == {("t", 0): len(batch(b"value")), ("t", 1): 0, ("u", 0): 0}
    assert (0 < result.usable_bytes <= result.total_bytes) == (version >= 4)
    assert response.now_ms == (NOW_MS if version >= 2 else -1)


async def test_only_the_partitions_that_were_asked_for(filled: BrokerHarness) -> None:
    assert sizes(await described(filled, [Asked(topic="t", partitions=[1, 7]), Asked(topic="x", partitions=[0])])) == {
        ("t", 1): 0
    }
    assert sizes(await described(filled, [])) == {}


async def test_a_directory_that_is_offline(filled: BrokerHarness) -> None:
    filled.manager.storage_failed(StorageError(filled.logs.directories[0].path, "", OSError(5, "it fails")))
    (result,) = (await described(filled)).results
    assert (result.error_code, result.topics, result.total_bytes) == (ErrorCode.KAFKA_STORAGE_ERROR, [], -1)


async def test_logs_that_are_set_aside(filled: BrokerHarness, tmp_path: Path) -> None:
    folder = f"old-0.{bytes(16).hex()}-stray"
    (tmp_path / "data" / folder).mkdir()
    (tmp_path / "data" / folder / "log").write_bytes(b"12345")
    response = await described(filled)
    path = str(tmp_path / "data")
    assert response.set_aside == [DescribeLogDirsResponse.SetAsideLog(log_dir=path, folder=folder, size=5)]


async def test_damage_is_told_once_a_reader_has_met_it(filled: BrokerHarness, tmp_path: Path) -> None:
    damage(filled)
    assert (await described(filled)).damaged == []
    filled.fetch(("t", 0, 0))
    log = filled.partition().log
    log.release_idle()
    assert (await described(filled)).damaged == [f"{tmp_path}/data/t-0/{0:020}.log: the batch at byte 0 is corrupt"]
