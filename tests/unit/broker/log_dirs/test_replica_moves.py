"""Replicas move between the log directories of a broker, while they are written to, and whatever breaks meanwhile."""

from __future__ import annotations

import errno
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from barnabas.broker.handlers.cluster.alter_replica_log_dirs import AlterReplicaLogDirsHandler
from barnabas.broker.handlers.cluster.describe_log_dirs import DescribeLogDirsHandler
from barnabas.broker.log_dirs.replica_moves import ReplicaMoves
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_replica_log_dirs import AlterReplicaLogDirsRequest
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from barnabas.storage.disk import cached_reads
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealDisk, RealFile
from tests.support.nodes.broker_harness import BrokerHarness, FakeRequest, batch, fetched, fill, values


async def at_once(work: Callable[[], Any]) -> Any:
    await trio.lowlevel.checkpoint()
    return work()


async def eventually(holds: Callable[[], bool]) -> None:
    with trio.fail_after(60):
        while not holds():  # noqa: ASYNC110 - on the clock of tests
            await trio.sleep(0.01)


class Disks:
    """A broker with two log directories, and its mover."""

    def __init__(self, path: Path, per_second: float = 1e12, threads: Any = at_once) -> None:
        self.broker = BrokerHarness(path / "a", more=[path / "b"])
        self.a, self.b = self.broker.logs.directories
        self.moves = ReplicaMoves(self.broker.manager, threads, lambda: per_second)

    def alter(self, path: str, topic: str = "t", partition: int = 0) -> ErrorCode:
        new = AlterReplicaLogDirsRequest
        topics = [new.AlterReplicaLogDirTopic(name=topic, partitions=[partition])]
        request: Any = FakeRequest(new(dirs=[new.AlterReplicaLogDir(path=path, topics=topics)]), 2)
        AlterReplicaLogDirsHandler(self.broker.manager, self.moves).handle(request)
        return ErrorCode.of(request.response.results[0].partitions[0].error_code)

    @property
    def place(self) -> Any:
        return self.broker.logs.directory_of(self.broker.partition().log)

    async def moved(self, place: Any) -> None:
        await eventually(lambda: self.place is place and not self.moves.futures())

    @asynccontextmanager
    async def moving(self) -> AsyncIterator[None]:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.moves.run)
            yield
            nursery.cancel_scope.cancel()

    def read(self) -> list[bytes]:
        return values(fetched(self.broker.fetch(("t", 0, self.broker.partition().log.log_start_offset))).values())


@pytest.fixture
def disks(tmp_path: Path) -> Disks:
    found = Disks(tmp_path)
    found.broker.create_topic()
    return found


async def test_a_replica_moves_and_is_written_on(disks: Disks, autojump_clock: MockClock) -> None:
    fill(disks.broker, 5)
    partition = disks.broker.partition()
    async with disks.moving():
        assert disks.alter(disks.b.path) is ErrorCode.NONE
        await disks.moved(disks.b)
    assert disks.broker.partition() is partition
    assert disks.broker.assigned[partition.key] == disks.b.directory_id
    fill(disks.broker, 2)
    assert disks.read() == [b"\0", b"\1", b"\2", b"\3", b"\4", b"\0", b"\1"]
    assert [entry.name for entry in disks.a.disk.scan() if entry.is_directory] == []
    assert [entry.name for entry in disks.b.disk.scan() if entry.is_directory] == ["t-0"]


async def test_a_move_goes_back_and_forth(disks: Disks, autojump_clock: MockClock) -> None:
    async with disks.moving():
        for number in range(4):
            fill(disks.broker, 2)
            target = (disks.b, disks.a)[number % 2]
            assert disks.alter(target.path) is ErrorCode.NONE
            await disks.moved(target)
    assert disks.read() == [b"\0", b"\1"] * 4


async def test_after_a_restart_the_log_is_where_it_was(disks: Disks, tmp_path: Path, autojump_clock: MockClock) -> None:
    fill(disks.broker, 3)
    disks.broker.partition().log.advance_log_start(2)
    async with disks.moving():
        disks.alter(disks.b.path)
        await disks.moved(disks.b)
    for directory in disks.broker.logs.directories:
        directory.close(None)
    again = Disks(tmp_path)
    again.broker.create_topic()
    assert again.place is again.b
    assert (again.broker.partition().log.log_start_offset, again.read()) == (2, [b"\2"])


@pytest.mark.parametrize("adding", [(), (2,), (1,)])
def test_no_empty_log_replaces_one_that_may_have_moved_to_a_failed_disk(disks, tmp_path, adding):
    """The broker has stopped before the controller heard of the move."""
    (tmp_path / "again").mkdir()
    again = Disks(tmp_path / "again")
    again.broker.logs.mark_offline(again.b, "unplugged")
    here = (again.a.directory_id,)
    disks.broker.change(replicas=(1, 2), isr=(), leader=-1, adding_replicas=adding, directories=2 * here)
    first = MetadataDelta(EMPTY_IMAGE)
    for record in disks.broker.cache.image.records():
        first.replay(record)
    again.broker.cache.publish(first.apply(100, 1), first)
    assert (again.broker.logs.get("t", 0) is not None) == (1 in adding)
    assert [each in here for each in again.broker.assigned.values()] == ([] if 1 in adding else [False])


async def test_what_is_refused(disks: Disks) -> None:
    assert disks.alter("/nowhere") is ErrorCode.LOG_DIR_NOT_FOUND
    assert disks.alter(disks.b.path, "unknown") is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    disks.broker.create_topic("other", replicas=(2,), leader=2)
    assert disks.alter(disks.b.path, "other") is ErrorCode.REPLICA_NOT_AVAILABLE
    assert disks.alter(disks.a.path) is ErrorCode.NONE, "it is there"
    assert disks.moves.futures() == []


async def test_a_move_is_seen_and_can_be_taken_back(tmp_path: Path, autojump_clock: MockClock) -> None:
    disks = Disks(tmp_path, per_second=1_000_000)
    disks.broker.create_topic(segment_bytes="2000000")
    fill(disks.broker, 50, size=100_000)
    size = disks.broker.partition().log.size

    async def futures() -> list[tuple[str, int, int]]:
        request: Any = FakeRequest(DescribeLogDirsRequest(topics=None), 5)
        await DescribeLogDirsHandler(disks.broker.manager, at_once, disks.moves.futures).handle(request)
        return [
            (result.log_dir, part.partition_size, part.offset_lag)
            for result in request.response.results
            for topic in result.topics
            for part in topic.partitions
            if part.is_future_key
        ]

    async with disks.moving():
        disks.alter(disks.b.path)
        await trio.sleep(2.5)
        [(path, copied, lag)] = await futures()
        assert path == disks.b.path
        assert 1_000_000 < copied < size
        assert 0 < lag < 50
        disks.alter(disks.a.path)
        assert await futures() == []
        await trio.sleep(5)
    assert disks.place is disks.a
    assert not [entry for entry in disks.b.disk.scan() if entry.is_directory]


async def test_a_log_that_is_cut_is_copied_anew(tmp_path: Path, autojump_clock: MockClock) -> None:
    disks = Disks(tmp_path, per_second=1_000_000)
    disks.broker.create_topic(segment_bytes="2000000")
    fill(disks.broker, 30, size=100_000)
    async with disks.moving():
        disks.alter(disks.b.path)
        await trio.sleep(2.5)
        disks.broker.partition().log.truncate_to(3, disks.broker.now_ms)
        disks.broker.produce(("t", 0, batch(b"new")), acks=1)
        await disks.moved(disks.b)
    assert [value[:1] for value in disks.read()] == [b"\0", b"\1", b"\2", b"n"]


async def test_a_cordoned_directory_takes_no_replica(disks: Disks) -> None:
    disks.broker.logs.cordon([disks.b.path])
    assert disks.alter(disks.b.path) is ErrorCode.INVALID_REPLICA_ASSIGNMENT
    disks.broker.create_topic("more", partitions=3)
    assert (disks.a.logs, disks.b.logs) == (4, 0)
    disks.broker.logs.cordon([""])
    disks.broker.create_topic("again")
    assert disks.b.logs == 1


async def test_a_damaged_log_stays_where_it_is(disks: Disks, autojump_clock: MockClock) -> None:
    disks.broker.create_topic("sound")
    fill(disks.broker, 5)
    log = disks.broker.partition().log
    log.active.file().pwritev((b"rot",), log.active.size - 5)
    async with disks.moving():
        assert disks.alter(disks.b.path) is ErrorCode.NONE
        await eventually(lambda: not disks.moves.futures())
        assert disks.place is disks.a
        assert disks.alter(disks.b.path, "sound") is ErrorCode.NONE
        sound = disks.broker.partition("sound").log
        await eventually(lambda: disks.broker.logs.directory_of(sound) is disks.b)
    assert [entry.name for entry in disks.b.disk.scan() if entry.is_directory] == ["sound-0"]


async def test_a_broker_remembers_the_directory_of_a_replica_that_is_to_come(disks: Disks) -> None:
    disks.broker.create_topic("later", replicas=(2,), leader=2)
    for path in (disks.a.path, disks.b.path):  # the last one counts
        assert disks.alter(path, "later") is ErrorCode.REPLICA_NOT_AVAILABLE
    disks.broker.logs.cordon([disks.b.path])  # or it might be chosen anyway
    disks.broker.change("later", replicas=(2, 1))
    log = disks.broker.partition("later").log
    assert disks.broker.logs.directory_of(log) is disks.b
    disks.broker.delete_topic("later")
    disks.broker.create_topic("later")
    log = disks.broker.partition("later").log
    assert disks.broker.logs.directory_of(log) is disks.a, "only the first replica goes there"


def test_a_broker_remembers_the_directory_of_a_topic_that_is_to_come(disks: Disks) -> None:
    assert disks.alter(disks.b.path, "later", 1) is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    disks.broker.logs.cordon([disks.b.path])  # or it might be chosen anyway
    disks.broker.create_topic("later", partitions=3)
    logs = [disks.broker.partition("later", index).log for index in range(3)]
    assert [disks.broker.logs.directory_of(log) for log in logs] == [disks.a, disks.b, disks.a]


@pytest.mark.parametrize("can_tell", [True, False])
async def test_all_goes_on_while_the_disks_are_slow(
    tmp_path: Path, can_tell: bool, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also records that are to be synced: they wait for the disk, and nothing else does. And also where the system
    cannot tell what is in memory.
    """
    if not can_tell:
        monkeypatch.setattr(cached_reads, "read_cached", None)
    calls = 0

    async def slowly(work: Callable[[], Any]) -> Any:
        nonlocal calls
        calls += 1
        await trio.sleep(5)
        try:
            return work()
        finally:
            await trio.sleep(5)

    disks = Disks(tmp_path, threads=slowly)
    disks.broker.create_topic(flush_messages="1")
    async with disks.moving():
        disks.alter(disks.b.path)
        sent = []
        while disks.place is disks.a or disks.moves.futures():
            sent.append(disks.broker.produce(("t", 0, batch(b"%d" % len(sent))), acks=-1, timeout_ms=1_000_000))
            disks.broker.settle()
            await trio.sleep(1)
    disks.broker.settle()
    assert calls > 4
    assert disks.read() == [b"%d" % number for number in range(len(sent))]
    assert all(each.response.responses[0].partition_responses[0].error_code == 0 for each in sent)


class Broken:
    """A log directory in which everything fails from one change on."""

    def __init__(self, patch: pytest.MonkeyPatch, path: str, after: int) -> None:
        self.changes, self.path, self.after = 0, path, after
        for place, name in (
            (RealFile, "pwritev"),
            (RealFile, "fdatasync"),
            (RealDisk, "fsync_directory"),
            (RealDisk, "make_directory"),
            (RealDisk, "rename"),
            (RealDisk, "write_file"),
        ):
            patch.setattr(place, name, self._around(getattr(place, name)))

    def _around(self, work: Callable[..., Any]) -> Callable[..., Any]:
        def change(place: Any, *args: Any, **kwargs: Any) -> Any:
            disk = place._disk if isinstance(place, RealFile) else place
            if disk.directory == self.path:
                self.changes += 1
                if self.changes > self.after:
                    raise StorageError(self.path, "", OSError(errno.EIO, "broken"))
            return work(place, *args, **kwargs)

        return change


@pytest.mark.parametrize("failing", ["a", "b"])
async def test_a_directory_fails_at_any_change_of_a_move(
    tmp_path: Path, failing: str, autojump_clock: MockClock
) -> None:
    """Only its own replicas go: the one that moves lives on where it is whole."""
    places = set()
    for after in count():
        (tmp_path / str(after)).mkdir()
        disks = Disks(tmp_path / str(after))
        for path in (disks.a.path, disks.b.path):
            disks.broker.logs.cordon({disks.a.path, disks.b.path} - {path})
            disks.broker.create_topic(f"in-{Path(path).name}")
        disks.broker.logs.cordon([disks.b.path])
        disks.broker.create_topic()
        disks.broker.logs.cordon([])
        fill(disks.broker, 5)
        broken = getattr(disks, failing)
        with pytest.MonkeyPatch.context() as patch:
            fault = Broken(patch, broken.path, after)
            async with disks.moving():
                disks.alter(disks.b.path)
                await eventually(lambda moves=disks.moves: not moves.futures())  # type: ignore[misc]
            if fault.changes <= after:
                break
            partition = disks.broker.partition()
            whole = {"a": disks.b, "b": disks.a}[failing]
            assert disks.broker.failed_directories == [broken.directory_id]
            assert disks.broker.partition(f"in-{failing}").error is ErrorCode.KAFKA_STORAGE_ERROR
            assert not disks.broker.partition(f"in-{Path(whole.path).name}").error
            places.add(bool(partition.error))
            if not partition.error:
                assert disks.place is whole
                disks.broker.produce(("t", 0, batch(b"more")), acks=1)
                assert len(disks.read()) == 6
    assert after > 3
    assert places == {True, False}
