"""The assignor is balanced and sticky, and warms an instance up before it moves a task there."""

from collections import Counter

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.streams.assignment.plan import Candidate, Rules, plan
from barnabas.streams.assignment.protocol import GroupAssignment, Layout, Offer, Part, decide

LARGE = 1_000_000
TASKS = {("orders", number): LARGE for number in range(4)}
FIRST, SECOND, THIRD, FOURTH = TASKS


def warm(name, running=(), copies=(), host=""):
    return Candidate(name, host, frozenset(running), dict.fromkeys([*running, *copies], 0))


def carried_out(shares):
    return [warm(name, share.active, share.standby + share.warmup) for name, share in shares.items()]


def test_a_new_instance_warms_up_before_it_gets_tasks_with_state():
    shares = plan(TASKS, [warm("a", TASKS), warm("b")], Rules())
    assert shares["a"].active == list(TASKS)
    assert shares["b"].warmup == [THIRD, FOURTH]
    shares = plan(TASKS, carried_out(shares), Rules())
    assert (shares["b"].active, shares["b"].warmup) == ([THIRD, FOURTH], [])


def test_tasks_with_little_or_no_state_move_at_once():
    tasks = {("a", 0): None, ("a", 1): None, ("b", 0): 10_000, ("b", 1): 10_000}
    assert plan(tasks, [warm("a", tasks), warm("b")], Rules())["b"].active == [("a", 1), ("b", 1)]


def test_the_task_that_moves_is_the_one_whose_state_the_taker_has():
    shares = plan(TASKS, [warm("a", TASKS), warm("b", copies=[FIRST, THIRD])], Rules())
    assert shares["b"].active == [FIRST, THIRD]


def test_a_standby_takes_over_even_if_it_then_has_too_many_tasks():
    shares = plan(TASKS, [warm("a", [FIRST, SECOND], [FOURTH]), warm("b", [THIRD])], Rules())
    assert shares["a"].active == [FIRST, SECOND, FOURTH]
    assert shares["b"].warmup == [FOURTH]


def test_a_task_that_nobody_has_state_of_goes_home_at_once():
    shares = plan(TASKS, [warm("a"), warm("b")], Rules())
    assert [(len(share.active), share.warmup) for share in shares.values()] == [(2, []), (2, [])]


def test_standbys_go_to_another_host():
    candidates = [warm("a", [FIRST], host="x"), warm("b", copies=[FIRST], host="x"), warm("c", host="y")]
    assert plan({FIRST: LARGE}, candidates, Rules(standbys=1))["c"].standby == [FIRST]


@st.composite
def groups(draw):
    parts = draw(st.lists(st.tuples(st.integers(1, 7), st.sampled_from([None, 5, LARGE])), min_size=1, max_size=4))
    tasks = {(f"t{part}", number): size for part, (count, size) in enumerate(parts) for number in range(count)}
    names = "abcde"[: draw(st.integers(1, 5))]
    owners = {task: draw(st.sampled_from([None, *names])) for task in tasks}
    lags = st.dictionaries(st.sampled_from(sorted(tasks)), st.sampled_from([0, 3, 50_000]))
    running = {name: frozenset(task for task in tasks if owners[task] == name) for name in names}
    return tasks, [Candidate(name, "", running[name], draw(lags)) for name in names]


@pytest.mark.long
@given(groups(), st.integers(0, 2))
def test_rebalances_end_in_a_balanced_plan_that_stays(group, standbys):
    tasks, candidates = group
    rules = Rules(standbys=standbys)
    for _ in range(len(tasks) + 1):
        shares = plan(tasks, candidates, rules)
        assert sorted(task for share in shares.values() for task in share.active) == sorted(tasks)
        assert not any(set(share.active) & {*share.standby, *share.warmup} for share in shares.values())
        candidates = carried_out(shares)
        if not any(share.warmup for share in shares.values()):
            break
    assert not any(share.warmup for share in shares.values())
    for prefix in {"", *(part for part, _ in tasks)}:
        loads = [sum(part.startswith(prefix) for part, _ in share.active) for share in shares.values()]
        assert max(loads) - min(loads) <= 1
    copies = Counter(task for share in shares.values() for task in share.standby)
    assert all(copies[task] == min(standbys, len(shares) - 1) * (size is not None) for task, size in tasks.items())
    again = plan(tasks, candidates, rules)
    assert {name: share.active for name, share in again.items()} == {n: share.active for n, share in shares.items()}


LAYOUT = Layout({"orders": Part({"orders": 2, "users": 2}, ["log"])})
LOGS = {("log", 0): (100, LARGE), ("log", 1): (100, LARGE)}


def offer(name, started_at=0.0, layout=LAYOUT, offsets=None):
    words = Offer(name=name, host="", started_at=started_at, layout=layout, rules=Rules(), offsets=offsets or {})
    return msgspec.json.decode(msgspec.json.encode(words), type=Offer)


def test_tasks_return_to_the_folders_that_have_their_state():
    members = [(offer("a", offsets={"log": {1: LARGE}}), ()), (offer("b", offsets={"log": {0: LARGE}}), ())]
    answer = msgspec.json.decode(msgspec.json.encode(decide(members, LOGS)), type=GroupAssignment)
    assert [answer.owner(task) for task in LAYOUT.tasks] == ["b", "a"]


def test_an_offset_beyond_the_changelog_counts_as_no_state():
    owned = [place for task in LAYOUT.tasks for place in LAYOUT.inputs(task)]
    answer = decide([(offer("a"), owned), (offer("b", offsets={"log": {0: 2 * LARGE, 1: 2 * LARGE}}), ())], LOGS)
    assert answer.peers["b"].share.active == []


def test_members_whose_tasks_differ_from_the_youngest_get_no_work():
    edited = Layout({"orders": Part({"orders": 2})})
    answer = decide([(offer("old"), [("orders", 0)]), (offer("new", 1.0, edited), ())], {})
    assert answer.peers["new"].share.active == edited.tasks
    assert answer.outdated == ["old"]
