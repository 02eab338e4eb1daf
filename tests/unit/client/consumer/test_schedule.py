"""The order in which `run` handles records, and how many it holds."""

import pytest

from barnabas.client.consumer.schedule import AHEAD, MAX_BYTES, Job, Schedule

PLACE = ("t", 0)


def filled(concurrency, *keys):
    schedule = Schedule(concurrency)
    for offset, key in enumerate(keys):
        schedule.add(Job(PLACE, offset, key, 1))
    return schedule


def test_only_records_of_the_same_key_wait_for_each_other():
    schedule = filled(9, b"a", b"a", None, None, b"b")
    first, *others = iter(schedule.start, None)
    assert [job.offset for job in others] == [2, 3, 4]
    schedule.finish(others[0])
    assert (schedule.starts(), schedule.start()) == ({PLACE: 0}, None)
    schedule.finish(first)
    assert (schedule.starts(), schedule.start().offset) == ({PLACE: 1}, 1)


def test_one_handler_keeps_the_order_of_the_log():
    schedule = filled(1, b"a", b"a", b"b")
    schedule.finish(schedule.start())
    assert [job.offset for job in iter(schedule.start, None)] == [1]


@pytest.mark.parametrize(("size", "most"), [(1, 2 * AHEAD), (MAX_BYTES // 4, 4), (MAX_BYTES, 2)])
def test_a_busy_key_takes_limited_memory(size, most):
    schedule = Schedule(2)
    for offset in range(most):
        assert schedule.has_room
        schedule.add(Job(PLACE, offset, b"a", size))
    assert not schedule.has_room


def test_halted_records_never_start_and_still_hold_the_commit():
    schedule = filled(1, b"a", b"b")
    running = schedule.start()
    schedule.halt({PLACE})
    schedule.finish(running)
    assert (schedule.start(), schedule.starts()) == (None, {PLACE: 1})


def test_a_partition_that_comes_back_waits_for_its_old_handler():
    schedule = filled(2, b"a", b"a")
    old = schedule.start()
    schedule.forget(PLACE)
    schedule.add(again := Job(PLACE, 0, b"a", 1))
    assert schedule.start() is None
    schedule.finish(old)
    assert (schedule.start(), schedule.starts()) == (again, {PLACE: 0})
