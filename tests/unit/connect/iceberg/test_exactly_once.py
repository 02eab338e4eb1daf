"""Each record is in the table once, whatever happens around any write: a crash, a lost answer, or another task."""

import itertools
from contextlib import contextmanager, suppress

import pytest

from barnabas.connect import ConnectError, FatalError, SinkRecord
from tests.support.connect.iceberg_mirrors import MIRROR, UNTOUCHED, Topic, commit, rows_of
from tests.support.connect.s3_sinks import PLACE, insist
from tests.support.connect.s3_sinks import numbered as first_partition
from tests.support.tiers import sample

END = 4
ALL = list(range(END))
MOMENTS = 13
"""Before each file is written, and before and after the catalog takes a commit."""


class Crash(Exception):
    pass


def run(lake, step=2, config=None):
    """The consumer group has no offsets, so each task reads from the start."""
    with lake.driver(config) as driver:
        for first in range(0, END, step):
            insist(driver.put, first_partition(first, min(first + step, END)))
            assert insist(driver.flush) == {PLACE: min(first + step, END)}


@contextmanager
def at_moment(number, fault):
    from barnabas.connect.connectors.iceberg import catalogs

    counter, happened = itertools.count(), []
    new_output, commit_table = catalogs.GuardedFiles.new_output, catalogs._SqlCatalog.commit_table

    def moment():
        if next(counter) == number:
            happened.append(number)
            fault()

    def write(self, location):
        moment()
        return new_output(self, location)

    def commit(self, *arguments):
        moment()
        answer = commit_table(self, *arguments)
        moment()
        return answer

    with pytest.MonkeyPatch.context() as patches:
        patches.setattr(catalogs.GuardedFiles, "new_output", write)
        patches.setattr(catalogs._SqlCatalog, "commit_table", commit)
        yield happened


@pytest.mark.long
def test_the_moments_cover_a_whole_run(lake):
    with at_moment(MOMENTS - 1, lambda: None) as last, at_moment(MOMENTS, lambda: None) as beyond:
        run(lake)
    assert (last, beyond) == ([MOMENTS - 1], [])


EACH_MOMENT = pytest.mark.parametrize("number", sample(range(MOMENTS), every=12, rest=pytest.mark.long))


@pytest.mark.costly
@pytest.mark.long
@EACH_MOMENT
def test_a_crash_loses_and_repeats_nothing(lake, number):
    def crash():
        raise Crash

    with at_moment(number, crash), pytest.raises(Crash):
        run(lake)
    run(lake, step=3)
    assert lake.numbers() == ALL


@EACH_MOMENT
def test_a_failed_write_or_a_lost_answer_is_repeated_safely(lake, number):
    def fail():
        raise ConnectionResetError

    with at_moment(number, fail):
        run(lake)
    assert lake.numbers() == ALL


@pytest.mark.costly
@EACH_MOMENT
def test_a_zombie_that_wakes_adds_nothing(lake, number):
    with at_moment(number, lambda: run(lake, step=3)):
        try:
            run(lake)
        except ConnectError as error:
            assert "another task has written" in str(error)  # noqa: PT017 - at some moments it has nothing left to write
    assert lake.numbers() == ALL


def test_a_stale_writer_fails_although_pyiceberg_would_retry(lake):
    with at_moment(4, lambda: run(lake, step=3)), pytest.raises(ConnectError, match="another task has written"):
        run(lake)
    assert lake.numbers() == ALL


@pytest.mark.long
def test_without_the_check_of_offsets_a_stale_writer_would_repeat_records(lake, monkeypatch):
    monkeypatch.delattr("barnabas.connect.connectors.iceberg.offsets._WatchedTable.refresh")
    with at_moment(4, lambda: run(lake, step=3)):
        run(lake)
    assert lake.numbers() == sorted(ALL * 2)


def test_tasks_with_different_partitions_share_a_table(lake, sinks):
    def other_task():
        with lake.driver() as driver:
            driver.put(sinks.numbered(0, 1, partition=1))
            driver.flush()

    with at_moment(4, other_task) as happened:
        run(lake)
    assert (happened, lake.numbers()) == ([4], [*ALL, 100])


def test_the_offsets_are_in_the_snapshot_and_outlive_it(lake, sinks):
    run(lake)
    table = lake.catalog.load_table(sinks.TABLE)
    assert table.current_snapshot().summary["barnabas.connect.offset:lake:orders:0"] == "4,4"
    ours = [snapshot.snapshot_id for snapshot in table.snapshots()]
    table.overwrite(table.scan().to_arrow())
    table.maintenance.expire_snapshots().by_ids(ours).commit()
    run(lake)
    assert lake.numbers() == ALL


def test_a_crash_between_the_commits_of_two_tables_repeats_nothing(lake):
    def crash():
        raise Crash

    both = {"iceberg.tables": "shop.a,shop.b"}
    with at_moment(9, crash), pytest.raises(Crash):
        run(lake, config=both)
    assert (lake.numbers("shop.a"), lake.numbers("shop.b")) == ([0, 1], [])
    run(lake, step=3, config=both)
    assert lake.numbers("shop.a") == lake.numbers("shop.b") == ALL


def test_the_rows_of_a_lost_partition_are_dropped(lake, sinks):
    with lake.driver({"iceberg.control.commit.interval-ms": 1000}) as driver:
        driver.put([*sinks.numbered(0, 1), *sinks.numbered(0, 1, partition=1)])
        driver.close(PLACE)
        lake.now += 1
        driver.flush()
    assert lake.numbers() == [100]


def test_a_topic_that_begins_again_is_not_skipped_in_silence(lake):
    run(lake)
    again = [SinkRecord("orders", {"n": 50}, partition=0, offset=0, timestamp=1000)]
    with lake.driver() as driver:
        with pytest.raises(FatalError, match="reset its offsets"):
            driver.put(again)
        driver.task.check_offsets({PLACE: None})
        driver.restart()
        driver.put(again)
        driver.flush()
    assert lake.numbers() == [*ALL, 50]


@pytest.mark.parametrize("restarts", [False, True])
def test_another_topic_with_old_timestamps_goes_on_only_if_nothing_is_skipped(lake, restarts):
    with lake.driver() as driver:
        driver.task.context.topic_id = lambda topic: b"first"
        driver.put(first_partition(0, 2))
        driver.flush()
        if restarts:
            driver.restart()
        driver.task.context.topic_id = lambda topic: b"other"
        with pytest.raises(FatalError, match="reset its offsets"):
            driver.put(first_partition(1, END))
        for _ in range(2):
            driver.restart()
            driver.task.context.topic_id = lambda topic: b"other"
            driver.put(first_partition(2, END))
            driver.flush()
    assert lake.numbers() == ALL


@pytest.mark.long
@pytest.mark.turns("fault")
@pytest.mark.parametrize("fault", ["crash", "outage", "rival"])
@pytest.mark.parametrize("number", sample(range(15), every=7, rest=pytest.mark.proof))
def test_a_mirror_survives_a_fault_in_a_commit_or_its_compaction(lake, number, fault):
    topic = Topic()
    first = [topic.write(id, n=0, text="a") for id in range(64)]
    second = [topic.delete(0), *(topic.write(id, n=1, text=UNTOUCHED) for id in range(1, 63))]
    last = topic.write(63, n=1, text=UNTOUCHED, partition=1)

    def happen():
        if fault != "rival":
            raise Crash if fault == "crash" else OSError
        with lake.driver(MIRROR) as rival:
            commit(rival, last)

    with lake.driver(MIRROR) as driver:
        commit(driver, *first)
    with at_moment(number, happen) as happened, suppress(Crash), lake.driver(MIRROR) as driver:
        driver.put(second)
        insist(driver.flush)
    with lake.driver(MIRROR) as driver:
        commit(driver, *(second if fault == "crash" else ()), last)
    assert happened
    assert rows_of(lake) == [(id, 1, "a") for id in range(1, 64)]
