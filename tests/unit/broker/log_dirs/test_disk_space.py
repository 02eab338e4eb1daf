"""A disk never fills up: who may write when there is little room, and what clients are told."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.broker.logs.disk_space import MAX_KEPT_FREE, Room
from barnabas.protocol.errors import ErrorCode
from barnabas.storage.disk.real_disk import RealDisk
from tests.support.nodes.broker_harness import BrokerHarness, batch, fill, produced, values

GIB = 1 << 30


class Space:
    """What the file system says of all log directories."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.total, self.free, self.looks = 100 * GIB, 50 * GIB, 0
        monkeypatch.setattr(RealDisk, "space", lambda disk: self.look())

    def look(self) -> tuple[int, int]:
        self.looks += 1
        return self.total, self.free


@pytest.fixture
def space(monkeypatch: pytest.MonkeyPatch) -> Space:
    return Space(monkeypatch)


@pytest.fixture
def broker(tmp_path: Path, space: Space) -> BrokerHarness:
    return BrokerHarness(tmp_path / "data")


@pytest.mark.parametrize(
    ("configured", "total", "kept_free"),
    [(None, 100 * GIB, MAX_KEPT_FREE), (None, 1000, 50), (0, 1000, 0), (7, 1000, 7)],
)
def test_how_much_stays_free(configured: int | None, total: int, kept_free: int) -> None:
    room = Room(configured)
    room.seen(total, kept_free + 10, 0.0)
    assert room.kept_free == kept_free
    assert room.fits(10, by_client=True)
    assert not room.fits(11, by_client=True)


def test_records_are_refused_until_there_is_room(broker: BrokerHarness, space: Space) -> None:
    broker.create_topic()
    fill(broker, 1)
    space.free = GIB - 1
    broker.advance(1.0)
    for acks in (1, -1):
        answer = produced(broker.produce(("t", 0, batch(b"a")), acks=acks))
        assert (answer.error_code, answer.base_offset) == (ErrorCode.NOT_ENOUGH_REPLICAS, -1)
        assert str(broker.logs.directories[0].path) in answer.error_message
    assert broker.partition().log.log_end_offset == 1, "nothing was written"
    assert values(broker.fetch(("t", 0, 0)).response.responses[0].partitions) == [b"\0"]
    space.free = GIB * 2
    assert produced(broker.produce(("t", 0, batch(b"a")))).error_code == ErrorCode.NONE


def test_an_idle_disk_is_not_looked_at_and_a_busy_one_once_a_second(broker: BrokerHarness, space: Space) -> None:
    broker.create_topic()
    fill(broker, 100)
    assert space.looks == 1
    broker.advance(100.0)
    assert space.looks == 1
    fill(broker, 1)
    assert space.looks == 2


def test_much_that_is_written_at_once_is_not_too_much(broker: BrokerHarness, space: Space) -> None:
    broker.create_topic()
    space.free = GIB + 5000
    errors = [produced(broker.produce(("t", 0, batch(bytes(1000))))).error_code for _ in range(3)]
    assert errors == [ErrorCode.NONE] * 3
    space.free -= 4000
    assert produced(broker.produce(("t", 0, batch(bytes(2500))))).error_code == ErrorCode.NOT_ENOUGH_REPLICAS


def test_the_cluster_itself_may_write_longer(space: Space, tmp_path: Path) -> None:
    broker = BrokerHarness(tmp_path / "data", min_free_bytes=1000)
    disk = broker.logs.directories[0].disk
    space.free = 600
    assert not broker.manager.disk_space.may_write(disk, 1, broker.now, by_client=True)
    assert broker.manager.disk_space.may_write(disk, 100, broker.now)
    space.free = 500
    assert not broker.manager.disk_space.may_write(disk, 1, broker.now)
