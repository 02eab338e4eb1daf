"""What both sinks do when a table is copied again. A test's module gives the fixture `copy`."""

import itertools
import random
import re

import pytest

from barnabas.connect.changes.headers import LatestSnapshot
from barnabas.connect.changes.target_table_state import TIMEOUT
from barnabas.connect.data import DataError
from tests.support.connect.copied_tables import SOURCE, CapturedTable
from tests.support.connect.drawn_copies import draw_history, draw_reads


class Target:
    """A subclass has `table`, `appending`, `driver(config, name)`, `rows(*columns)` and `leftovers()`.

    With `intrude(*ids)`, another program adds rows. `empty()` and `drop()` do that to the table. `back_up()` returns a
    function that restores all of the sink's tables.
    """

    knows_each_writer = True

    now = 0.0

    def send(self, driver, *records):
        driver.put(records)
        driver.flush()
        driver.tick()

    def write(self, driver, records):
        """As far as possible without a removal."""
        driver.put(records)
        driver.flush()

    def wait(self, driver):
        self.now += TIMEOUT
        driver.tick()

    def reopen(self, driver):
        """Start again as a worker does. Returns the table's doubt."""
        driver.restart()
        driver._context.assignment |= set(driver.committed)
        driver.task.expect(driver.committed)
        driver._call(driver.task.reopen, "t", [self.table])
        driver._call(driver.task.open, list(driver.committed))
        driver.tick()
        return driver.task.doubts.get(self.table)

    def state(self, driver):
        return driver.task.table_states.get(self.table)

    def ids(self):
        return [id for (id,) in self.rows("id")]


def rows(*ids, **more):
    return [{"id": id, "name": "new", **more} for id in ids]


def filled(table, *ids):
    return [table.write({"id": id, "name": "old"}) for id in ids]


def in_partition(records, number):
    return [it for it in records if it.partition == number]


class Cases:
    def test_stale_rows_go_once_every_partition_has_the_snapshot(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2, 3, 4))
            assert copy.state(driver).state == "in sync"
            events = [*table.snapshot(*rows(1, 2)), table.write(rows(6)[0])]
            copy.send(driver, *in_partition(events, 0))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2, 3, 4, 6], "copying")
            driver.restart()
            copy.send(driver, *in_partition(events, 1))
            assert (copy.rows("id", "name"), copy.state(driver).state) == (
                [(1, "new"), (2, "new"), (6, "new")],
                "in sync",
            )
        assert copy.leftovers() == []

    @pytest.mark.parametrize("seed", [0, *(pytest.param(it, marks=pytest.mark.proof) for it in range(1, 25))])
    def test_a_drawn_history_leaves_an_equal_copy(self, copy, seed):
        draw = random.Random(seed)
        history = draw_history(draw)
        with copy.driver() as first, copy.driver() as second:
            for batch in draw_reads(draw, history):
                driver = (first, second)[batch[0].partition % 2] if batch else draw.choice([first, second])
                if batch is None:
                    driver.restart()
                elif draw.random() < 0.5:
                    copy.send(driver, *batch)
                else:
                    copy.write(driver, batch)
            for driver in first, second:
                driver.open(("t", 0))
                copy.wait(driver)
        assert copy.rows("id", "name") == sorted(history.rows.items())

    def test_a_chunk_that_comes_twice_counts_once(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2, 3))
            _, last = table.snapshot(*rows(1, 2))
            copy.send(driver, last)
            copy.send(driver, table.write(rows(2)[0], is_read=True))
            assert copy.ids() == [1, 2, 3]

    def test_a_task_that_lags_brings_no_stale_row_back(self, copy):
        table = CapturedTable()
        with copy.driver() as first, copy.driver() as second:
            copy.send(second, *filled(table, 1))
            late = filled(table, 3)
            copy.send(first, *table.snapshot(*rows(2)))
            copy.send(second, *late)
        assert copy.ids() == [2]

    def test_an_older_event_spares_a_key_that_has_moved_to_another_partition(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            late = filled(table, 1, 3)
            moved, _ = table.snapshot(*rows(1, 5), partition=0)
            copy.send(driver, moved)
            copy.send(driver, *late)
        assert copy.rows("id", "name") == [(1, "new"), (3, "old")]

    def test_a_snapshot_without_rows_empties_the_table(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2))
            copy.send(driver, *table.snapshot(removal=False))
            assert copy.ids() == [1, 2]
            copy.send(driver, *table.snapshot())
            assert (copy.ids(), copy.state(driver).state) == ([], "in sync")

    def test_a_snapshot_without_rows_may_come_first(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *table.snapshot())
            copy.send(driver, *filled(table, 1))
            assert (copy.ids(), copy.state(driver).state) == ([1], "in sync")

    def test_the_next_row_can_tell_of_a_snapshot_without_rows(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1))
            table.snapshot()
            copy.send(driver, *filled(table, 2))
            assert copy.ids() == [2]

    def test_a_snapshot_without_rows_that_was_missed_removes_nothing(self, copy):
        table = CapturedTable()
        table.snapshot()
        earlier, later = filled(table, 1, 2)
        earlier.headers = ()
        with copy.driver({"stale.rows": "remove"}) as driver:
            copy.send(driver, earlier)
            copy.send(driver, later)
            assert (copy.ids(), copy.state(driver).state) == ([1, 2], "out of sync")

    @pytest.mark.parametrize(("older", "state"), [((), "in sync"), ((7,), "out of sync")])
    def test_a_sink_that_has_missed_the_beginning_removes_nothing(self, copy, older, state):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, *older), *table.snapshot(*rows(1, 2, 3))[1:])
            assert copy.state(driver).state == "copying"
            copy.wait(driver)
            assert (copy.ids(), copy.state(driver).state) == ([2, 3, *older], state)
            assert copy.state(driver).command == ("barnabas connector snapshot SOURCE public.t" if older else "")
            copy.send(driver, *table.snapshot(*rows(1, 2, 3)))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2, 3], "in sync")
        assert copy.leftovers() == []

    def test_a_partition_that_is_still_catching_up_raises_no_alarm(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            late = filled(table, 1, 3)
            copy.send(driver, table.snapshot(*rows(1, 2))[1], late[0])
            copy.now += TIMEOUT
            copy.send(driver, late[1])
            assert copy.state(driver).state == "copying"

    def test_a_shared_table_only_reports(self, copy):
        table, other = CapturedTable(), CapturedTable(source="shop.public.u")
        other._ends = table._ends
        with copy.driver({"stale.rows": "remove"}) as driver:
            copy.send(driver, *filled(table, 1, 2), *filled(other, 3))
            assert copy.state(driver).state == "in sync"
            copy.send(driver, *table.snapshot(*rows(1)))
            copy.send(driver, *table.snapshot())
            assert (copy.ids(), copy.state(driver).state) == ([1, 2, 3], "out of sync")
        with copy.driver({"stale.rows": "keep"}) as driver:
            copy.send(driver, *filled(table, 4))
            assert copy.state(driver).state == "in sync"

    def test_rows_of_unknown_origin_stay_until_the_user_says_otherwise(self, copy):
        table = CapturedTable()
        [unknown] = filled(table, 9)
        unknown.headers = ()
        with copy.driver() as driver:
            copy.send(driver, unknown)
            copy.send(driver, *table.snapshot(*rows(1)))
            assert (copy.ids(), copy.state(driver).state) == ([1, 9], "out of sync")
            assert "stale.rows=remove" in copy.state(driver).reason
        with copy.driver({"stale.rows": "remove"}) as driver:
            copy.send(driver, *filled(table, 2))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2], "in sync")

    def test_a_repair_spares_the_rows_of_another_program(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2, 3, 8), table.delete(rows(8)[0]))
            copy.intrude(9)
            copy.send(driver, *filled(table, 4))
            driver.restart()
            copy.send(driver, *table.snapshot(*rows(1, 2)))
            copy.wait(driver)
            assert copy.ids() == ([1, 2, 9] if copy.knows_each_writer else [1, 2, 3, 4, 9])
            state = copy.state(driver)
            assert state.state == "out of sync"
        with copy.driver(dict([state.command.split()[-1].split("=")])) as driver:
            copy.send(driver, *filled(table, 2))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2], "in sync")

    def test_a_repair_removes_rows_again_once_those_of_another_program_are_gone(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1))
            copy.intrude(9)
            copy.send(driver, *table.snapshot(*rows(1, 9)))
            copy.send(driver, *table.snapshot(*rows(1)))
            assert (copy.ids(), copy.state(driver).state) == ([1], "in sync")

    def test_the_copy_follows_a_truncation_and_a_new_column_by_default(self, copy):
        table = CapturedTable(partitions=1)
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2))
            copy.send(driver, table.truncate(), table.write(rows(3, code=7)[0]))
            assert (copy.rows("id", "code"), copy.state(driver).state) == ([(3, 7)], "in sync")
            assert not driver.task.doubts

    def test_a_truncation_spares_the_rows_of_another_program(self, copy):
        table = CapturedTable(partitions=1)
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2))
            copy.intrude(9)
            events = table.truncate(), *filled(table, 2)
            if copy.knows_each_writer:
                copy.send(driver, *events)
                assert (copy.ids(), copy.table in driver.task.doubts) == ([2, 9], True)
                return
            with pytest.raises(DataError, match=r"another program .* stale\.rows=remove"):
                copy.send(driver, *events)
            assert copy.ids() == [1, 2, 9]
        with copy.driver({"stale.rows": "remove"}) as driver:
            copy.send(driver, *events)
            assert copy.ids() == [2]

    def test_a_table_waits_whose_name_differs_only_in_case(self, copy):
        table, namesake = CapturedTable(), CapturedTable(topic="T", source="shop.public.T")
        with copy.driver(tolerant=True) as driver:
            copy.send(driver, *filled(table, 1))
            [event] = filled(namesake, 2)
            event.topic = "t"
            with pytest.raises(DataError, match="would get the target table"):
                copy.send(driver, event)
            copy.send(driver, *filled(table, 3))
            assert (copy.ids(), copy.state(driver).state) == ([1, 3], "in sync")

    def test_a_start_alone_raises_no_doubt(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            driver.put(filled(table, 1, 2))
            driver.positions["t", 0] += 1  # a transaction's marker
            copy.send(driver)
            assert copy.reopen(driver) is None

    @pytest.mark.parametrize("mishap", ["restore", "empty", "drop"])
    def test_a_target_that_has_lost_rows_is_doubted_once(self, copy, mishap):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2))
            harm = copy.back_up() if mishap == "restore" else getattr(copy, mishap)
            copy.send(driver, *filled(table, 3))
            assert not driver.task.doubts
            harm()
            doubt = copy.reopen(driver)
            assert None not in (doubt, copy.state(driver))
            if mishap != "drop":
                copy.send(driver, *filled(table, 4))
            assert copy.reopen(driver) == doubt

    def test_a_second_database_with_the_same_prefix_loses_no_rows(self, copy):
        east, west = CapturedTable(), CapturedTable()
        east.copy["origin"], west.copy["origin"], west._ends = "east", "west", east._ends
        with copy.driver() as driver:
            copy.send(driver, *filled(east, 1, 2), *filled(west, 3))
            copy.send(driver, *east.snapshot(*rows(1)))
            copy.send(driver, *filled(west, 4))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2, 3, 4], "out of sync")

    @pytest.mark.parametrize("policy", ["auto", "remove"])
    @pytest.mark.parametrize("second", ["another table", "the same table", "no headers", "appends"])
    def test_a_second_sink_turns_the_removal_into_a_report(self, copy, second, policy):
        table = CapturedTable()
        other = CapturedTable(source="west.public.t" if second == "another table" else SOURCE)
        events, settings = filled(other, 8, 9), {"stale.rows": policy}
        for event in events if second in ("no headers", "appends") else ():
            event.headers, event.value_schema = (), event.value_schema.fields["after"]
            event.value = event.value["after"]
        with (
            copy.driver(settings) as driver,
            copy.driver(dict(copy.appending) if second == "appends" else {}, name="b") as intruder,
        ):
            copy.send(driver, *filled(table, 1, 2))
            copy.send(intruder, *events)
            copy.send(driver, *table.snapshot(*rows(1)))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2, 8, 9], "out of sync")
            assert copy.state(driver).command.endswith("stale.rows=keep")

    def test_the_user_can_say_that_a_second_sink_is_gone(self, copy):
        table = CapturedTable()
        with copy.driver(name="former") as driver:
            copy.send(driver, *filled(table, 1, 2, 3))
        with copy.driver() as driver:
            copy.send(driver, *table.snapshot(*rows(1, 2)))
            assert copy.ids() == [1, 2, 3]
            name, number = re.search(r"(stale.rows.confirmed.\S+)=(\d+)", copy.state(driver).reason).groups()
        with copy.driver({name: number}) as driver:
            copy.send(driver, *filled(table, 2))
            assert (copy.ids(), copy.state(driver).state) == ([1, 2], "in sync")
            copy.send(driver, *table.snapshot(*rows(1)))
            assert (copy.ids(), copy.state(driver).state) == ([1], "in sync")
            with copy.driver(name="former") as former:
                copy.send(former, *filled(table, 7))
            copy.send(driver, *table.snapshot(*rows(1)))
            assert (copy.ids(), copy.state(driver).state) == ([1, 7], "out of sync")

    @pytest.mark.parametrize(("before", "after", "waits"), [(100, 0, 0), (101, 0, 1), (202, 101, 0), (203, 101, 1)])
    def test_a_removal_of_most_rows_waits_for_one_command(self, copy, before, after, waits):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, *range(before)))
            copy.send(driver, *table.snapshot(*rows(*range(after))))
            copy.wait(driver)
            state = copy.state(driver)
        assert (len(copy.ids()), state.state) == ((before, "waiting") if waits else (after, "in sync"))
        if waits:
            with copy.driver(dict([state.command.split()[-1].split("=")])) as driver:
                driver.open(("t", 0))
                driver._call(driver.task.reopen, "t", [copy.table])
                driver.tick()
                assert (len(copy.ids()), copy.state(driver).state) == (after, "in sync")
                copy.send(driver, *filled(table, *range(2000, 2200)))
                copy.send(driver, *table.snapshot(*rows(1)))
                assert copy.state(driver).state == "waiting"

    def test_the_brake_does_not_hold_a_sink_that_is_told_to_remove(self, copy):
        table = CapturedTable()
        with copy.driver({"stale.rows": "remove"}) as driver:
            copy.send(driver, *filled(table, *range(150)))
            copy.send(driver, *table.snapshot())
            assert copy.ids() == []

    @pytest.mark.parametrize("found", [(), (1, 2, 4)])
    def test_stale_rows_go_when_the_worker_has_counted_what_a_transform_dropped(self, copy, found):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 3))
            events = table.snapshot(*rows(*found))
            copy.send(driver, *events[: len(found) // 3])
            assert copy.ids() == [1, 3]
            driver.task.learn("t", None, [LatestSnapshot(**table.copy)])
            driver.tick()
            assert (copy.ids(), copy.state(driver).state) == (list(found[:1]), "in sync")

    def test_a_table_that_gets_no_row_of_a_snapshot_keeps_its_rows(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 3))
            table.snapshot(*rows(1, 3))
            driver.task.learn("t", None, [LatestSnapshot(**table.copy)])
            for _ in range(3):
                copy.wait(driver)
            assert (copy.ids(), copy.state(driver).state) == ([1, 3], "out of sync")

    def test_stale_rows_can_be_kept(self, copy):
        table = CapturedTable()
        with copy.driver({"stale.rows": "keep"}) as driver:
            copy.send(driver, *filled(table, 9), *table.snapshot(*rows(1)))
            assert (copy.ids(), copy.state(driver).state) == ([1, 9], "in sync")

    @pytest.mark.parametrize("key", [("code",), ("name",), ("id", "code")])
    def test_the_copy_follows_a_new_key(self, copy, key):
        table = CapturedTable()
        new = [
            {"id": 1, "name": "a", "code": 11},
            {"id": 2, "name": "b", "code": 12},
            {"id": 2, "name": "c", "code": 13},
        ]
        with copy.driver() as driver, copy.driver() as lagging:
            copy.send(driver, *[table.write({"id": id, "name": name}, partition=0) for id, name in enumerate("zazb")])
            copy.send(lagging, table.write({"id": 4, "name": "y"}, partition=1))
            late = table.write({"id": 5, "name": "x"}, partition=1)
            table.key = key
            table.migrate()
            copy.send(driver, table.write(new[2], partition=0))
            assert {1, 2, 3, 4} <= set(copy.ids()) or key == ("name",)
            copy.send(lagging, late)
            copy.send(driver, *table.snapshot(*new, partition=0))
            assert copy.rows("id", "name", "code") == [tuple(it.values()) for it in new]
            copy.send(lagging, table.delete(new[1], partition=1), table.write(new[0], partition=1))
            assert (copy.rows("code"), copy.state(driver).state) == ([(11,), (13,)], "in sync")

    @pytest.mark.parametrize("order", [1, -1])
    def test_a_new_sink_reads_both_keys_in_any_order(self, copy, order):
        table = CapturedTable()
        old = [table.write({"id": 1, "name": "old"}, partition=int(order < 0))]
        table.key = ("code",)
        table.migrate()
        new = [table.delete({"code": 6}, partition=0), *table.snapshot({"code": 7, "name": "new"}, partition=0)]
        with copy.driver() as driver:
            copy.send(driver, *itertools.chain(*[old, new][::order]))
            assert (copy.rows("code", "name"), copy.state(driver).state) == ([(7, "new")], "in sync")

    def test_a_new_key_is_refused_if_the_schema_must_stay(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1))
        table.key = ("name",)
        table.migrate()
        with copy.driver({copy.evolution: False}) as driver, pytest.raises(DataError, match="key"):
            copy.send(driver, *filled(table, 2))

    def test_a_large_value_that_is_lost_shows_until_a_snapshot_has_ended(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1), table.write(rows(1)[0], missing=("name",)))
            assert copy.state(driver).state == "in sync"
            copy.send(driver, table.write(rows(2)[0], missing=("name",)))
            driver.restart()
            copy.send(driver, *filled(table, 3))
            assert copy.state(driver).state == "out of sync"
            table.migrate(removal=False, phase="running")
            copy.send(driver, table.write(rows(4)[0], missing=("name",)))
            assert copy.state(driver).state == "copying"
            copy.send(driver, *table.snapshot(*rows(1, 2, 3, 4), removal=False))
            assert copy.state(driver).state == "in sync"

    def test_a_lost_large_value_goes_with_its_row(self, copy):
        table = CapturedTable()
        with copy.driver() as driver:
            copy.send(driver, table.write(rows(2)[0], missing=("name",)))
            assert copy.state(driver).state == "out of sync"
            copy.send(driver, table.delete(rows(2)[0]))
            assert copy.state(driver).state == "in sync"

    def test_a_key_may_be_widened_in_the_middle_of_a_snapshot(self, copy):
        table = CapturedTable(partitions=1)
        with copy.driver() as driver:
            copy.send(driver, *filled(table, 1, 2))
            for event in table.snapshot(*rows(1, 2**40)):
                copy.send(driver, event)
            assert copy.ids() == [1, 2**40]
