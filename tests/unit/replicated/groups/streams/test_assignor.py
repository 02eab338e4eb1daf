"""The sticky assignor of streams groups."""

from __future__ import annotations

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from barnabas.replicated.groups.streams.assignor import Candidate, assign
from barnabas.replicated.groups.streams.tasks import Tasks
from tests.support.coordinators.streams_threads import check_holders

TASKS = st.frozensets(st.tuples(st.sampled_from("012"), st.integers(0, 7)), max_size=6)
MEMBERS = st.dictionaries(
    st.sampled_from("abcdefg"),
    st.builds(
        lambda process, active, standby, on_disk: Candidate(
            process_id=str(process),
            tags={"zone": str(process % 2)},
            assigned=Tasks(active, standby),
            offsets=dict.fromkeys(on_disk, 5),
        ),
        st.integers(0, 4),
        TASKS,
        TASKS,
        TASKS,
    ),
    min_size=1,
)
COUNTS = st.dictionaries(st.sampled_from("012"), st.integers(1, 7))


def holding(members, target):
    return {name: replace(member, assigned=target[name]) for name, member in members.items()}


@given(MEMBERS, COUNTS, st.integers(0, 3), st.sampled_from([(), ("zone",)]))
def test_every_task_runs_once_evenly_with_its_standbys(members, counts, standbys, tags):
    target = assign(members, counts, {"0", "1"}, standbys, tags)
    check_holders((members[name].process_id, tasks) for name, tasks in target.items())
    everything = {(name, index) for name, count in counts.items() for index in range(count)}
    assert {task for tasks in target.values() for task in tasks.active} == everything
    sizes = [len(tasks.active) for tasks in target.values()]
    assert max(sizes) - min(sizes) <= 1
    possible = min(standbys, len({member.process_id for member in members.values()}) - 1)
    wanted = Counter({task: possible for task in everything if task[0] != "2"})
    assert Counter(task for tasks in target.values() for task in tasks.standby) == wanted
    assert assign(dict(reversed(members.items())), counts, {"0", "1"}, standbys, tags) == target


@pytest.mark.costly
@pytest.mark.long
@given(MEMBERS, COUNTS)
def test_active_tasks_move_only_to_a_new_member(members, counts):
    before = assign(members, counts, counts, 1)
    after = assign(holding(members, before) | {"new": Candidate(process_id="new")}, counts, counts, 1)
    assert all(after[name].active <= before[name].active for name in members)
    assert len(after["new"].active) == sum(counts.values()) // len(after)


@given(MEMBERS, COUNTS)
def test_a_standby_is_in_another_zone_if_there_is_one(members, counts):
    target = assign(members, counts, counts, 1, ["zone"])
    zones = {
        (task, members[name].tags["zone"]) for name, tasks in target.items() for task in tasks.active | tasks.standby
    }
    assert len(zones) == sum(counts.values()) * len({member.tags["zone"] for member in members.values()})


def test_a_task_goes_to_its_standby_and_otherwise_to_the_most_state():
    task = "0", 0
    members = {
        "a": Candidate(process_id="a"),
        "b": Candidate(process_id="b", offsets={task: 5}),
        "c": Candidate(process_id="c", offsets={task: 9}),
        "d": Candidate(process_id="d", assigned=Tasks(standby=frozenset({task}))),
    }
    for heir in "dcba":
        assert assign(members, {"0": 1}, {"0"}, 0)[heir].active == {task}
        del members[heir]


def test_few_tasks_are_spread_over_processes_before_threads():
    members = {f"{process}{thread}": Candidate(process_id=process) for process in "ab" for thread in range(4)}
    target = assign(members, {"0": 4}, (), 0)
    assert Counter(name[0] for name, tasks in target.items() if tasks) == {"a": 2, "b": 2}


def test_a_settled_group_keeps_its_standbys():
    members = {f"{process}{thread}": Candidate(process_id=process) for process in "abc" for thread in range(2)}
    first = assign(members, {"0": 12, "1": 12}, {"1"}, 1)
    assert assign(holding(members, first), {"0": 12, "1": 12}, {"1"}, 1) == first


def test_copies_differ_in_every_tag_among_many_zones():
    tags = {str(n): {"zone": str(n % 3), "host": str(n % 60)} for n in range(120)}
    members = {name: Candidate(process_id=name, tags=own) for name, own in tags.items()}
    target = assign(members, {"0": 600}, {"0"}, 2, ["zone", "host"])
    places = {
        (task, tag)
        for name, tasks in target.items()
        for task in tasks.active | tasks.standby
        for tag in tags[name].items()
    }
    assert len(places) == 600 * 3 * 2
    assert {len(tasks.standby) for tasks in target.values()} == {10}
