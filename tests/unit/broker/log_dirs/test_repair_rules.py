"""What a replica does about a gap, and whom it asks."""

from types import SimpleNamespace

import pytest

from barnabas.broker.log_dirs.lost_ends import CONSENT
from barnabas.broker.repair.rules import (
    Action,
    Step,
    best_log,
    deleted_below,
    is_lossless,
    lost_end,
    obstacle,
    others_by_rank,
    others_in_repair,
    step_for,
)
from barnabas.metadata.records import DIRECTORY_LOST, PartitionRecord
from barnabas.metadata.topics import PartitionImage
from barnabas.protocol.messages.read_replica import ReadReplicaResponse as Answer
from barnabas.storage.log.verdict import Gap

HAS, LACKS = Answer(log_start_offset=10), Answer(is_missing=True, next_offset=99)


def partition(last_leader=3, **more):
    state = {"replicas": (1, 2, 3), "isr": (), "leader": -1, "leader_epoch": 9, "partition_epoch": 9, **more}
    return PartitionImage.from_record(
        PartitionRecord(partition_id=0, topic_id=b"t", last_known_elr=(last_leader,), **state), 0
    )


def log(end, starts):
    """`starts` has the first offset of each leader epoch."""
    epochs = [Answer.Epoch(leader_epoch=epoch, start_offset=start) for epoch, start in starts.items()]
    return Answer(log_end_offset=end, last_epoch=max(starts), epochs=epochs)


@pytest.mark.parametrize(
    ("answers", "may_lose", "is_forced", "step"),
    [
        ([HAS, HAS], False, False, Step(Action.COPY, 20, "a")),
        ([None, LACKS, HAS], True, True, Step(Action.COPY, 20, "c")),
        ([Answer(log_start_offset=15), HAS], False, False, Step(Action.TRIM, 15)),
        ([Answer(log_start_offset=25, is_missing=True)], False, False, Step(Action.TRIM, 20)),
        ([None, LACKS, None], True, False, Step(Action.WAIT, 20, "a and c")),
        ([LACKS], False, False, Step(Action.WAIT, 20, CONSENT)),
        ([], False, False, Step(Action.WAIT, 20, CONSENT)),
        ([], True, False, Step(Action.GIVE_UP, 20)),
        ([LACKS, Answer(is_missing=True, next_offset=12)], True, False, Step(Action.GIVE_UP, 12)),
        ([None, LACKS], False, True, Step(Action.GIVE_UP, 20)),
    ],
)
def test_the_step_for_a_gap(answers, may_lose, is_forced, step):
    named = dict(zip("abc", answers, strict=False))
    assert step_for(Gap(10, 20), named, may_lose=may_lose, is_forced=is_forced) == step


def test_the_other_replicas():
    state = SimpleNamespace(replicas=(1, 2, 3, 4, 5), leader=4, isr=(3, 4), lost_replicas=(5, 1), emptied=(2,))
    assert (others_by_rank(state, 1), others_in_repair(state, 1)) == ([4, 3, 2, 5], [2, 5])


@pytest.mark.parametrize(("epoch", "end", "best"), [(4, 1, 2), (2, 99, 1), (3, 11, 2), (3, 10, 2)])
def test_the_best_log_goes_by_epoch_then_end_then_preference(epoch, end, best):
    answers = {2: Answer(last_epoch=epoch, log_end_offset=end), 1: Answer(last_epoch=3, log_end_offset=10)}
    assert best_log(partition(), answers) == best


@pytest.mark.parametrize(
    ("other", "best"),
    [
        (log(20, {0: 0, 3: 5}), 3),
        (log(6, {0: 0, 3: 5}), 3),
        (log(20, {0: 0, 3: 9}), 3),
        (log(20, {0: 0, 3: 10}), 1),
        (log(20, {3: 15}), 1),
        (Answer(log_end_offset=20, last_epoch=3), 1),
    ],
    ids=["longer", "shorter", "at the last offset", "goes on", "begins later", "of 0.6"],
)
def test_a_log_with_a_higher_epoch_wins_unless_it_contradicts_the_last_leaders(other, best):
    assert best_log(partition(), {1: other, 3: log(10, {0: 0})}) == best


def test_a_log_that_retention_has_emptied_beats_one_that_ends_before_its_start():
    emptied = Answer(last_epoch=-1, log_start_offset=100, log_end_offset=100)
    others = (Answer(last_epoch=3, log_end_offset=end) for end in (50, 101))
    assert [best_log(partition(), {1: other, 2: emptied}) for other in others] == [2, 1]


@pytest.mark.parametrize(
    ("cuts", "its_epoch", "start"),
    [((), 2, 30), ((), -1, 30), (((2, -1),), 2, 30), (((5, -1),), 2, 30), (((3, -1),), 2, 10), (((4, 7),), -1, 10)],
)
def test_the_best_log_takes_the_start_of_another_unless_it_was_cut_since_and_that_one_did_not_lead(
    cuts, its_epoch, start
):
    best = Answer(last_epoch=4, log_start_offset=10, log_end_offset=50)
    other = Answer(last_epoch=its_epoch, log_start_offset=30, log_end_offset=40 if its_epoch >= 0 else 30)
    assert deleted_below(partition(2, cuts=cuts), {1: other, 2: best}) == start
    assert deleted_below(partition(1, cuts=cuts), {1: other, 2: best}) == 30


WHOLE, TORN = Answer(log_end_offset=10), Answer(log_end_offset=5, reached=8)
UNLISTED = Answer(reached=0, waits_for="a directory")
DURABLE = Answer(log_end_offset=10, syncs=True)
FAILED = (b"1" * 16, b"2" * 16, DIRECTORY_LOST)


@pytest.mark.parametrize(
    ("state", "answers", "is_it"),
    [
        (partition(), {3: DURABLE}, True),
        (partition(crashed=(1,)), {1: DURABLE}, True),
        (partition(), {1: DURABLE, 2: DURABLE}, False),
        (partition(crashed=(1,), emptied=(1,)), {1: DURABLE}, False),
        (partition(), {3: WHOLE}, False),
        (partition(), {1: TORN, 2: TORN, 3: WHOLE}, True),
        (partition(), {1: UNLISTED, 2: WHOLE, 3: WHOLE}, False),
        (partition(), {3: Answer(log_end_offset=10, syncs=True, reached=10)}, False),
        (partition(), {3: Answer(log_end_offset=10, syncs=True, reached=10, is_exact=True)}, True),
        (partition(), {1: Answer(reached=11), 3: DURABLE}, False),
        (partition(), {}, False),
    ],
)
def test_an_election_is_lossless_if_a_replica_that_was_eligible_has_lost_nothing(state, answers, is_it):
    assert is_lossless(state, answers) is is_it


@pytest.mark.parametrize(
    ("state", "answers", "min_isr", "has_waited", "may_lose", "waits_for"),
    [
        (partition(), {1: TORN, 2: TORN, 3: TORN}, 2, False, False, ""),
        (partition(emptied=(3,)), {1: TORN, 2: TORN, 3: TORN}, 2, False, False, ""),
        (partition(-1, emptied=(2, 3)), {1: TORN, 2: TORN, 3: TORN}, 2, False, True, ""),
        (partition(-1, emptied=(2, 3)), {1: TORN, 2: TORN, 3: TORN}, 2, True, False, CONSENT),
        (partition(), {1: WHOLE, 2: WHOLE}, 2, False, True, "broker 3"),
        (partition(), {3: DURABLE}, 2, False, False, ""),
        (partition(directories=FAILED), {1: WHOLE, 2: WHOLE}, 2, False, True, "broker 3's offline replica"),
        (partition(2, directories=FAILED), {2: DURABLE}, 1, False, True, ""),
        (partition(), {1: TORN, 2: TORN}, 2, True, True, ""),
        (partition(), {1: TORN, 2: TORN}, 2, True, False, "broker 3"),
        (partition(), {1: TORN, 2: TORN}, 1, True, True, "broker 3"),
        (partition(emptied=(2,)), {1: TORN, 2: TORN}, 2, True, True, "broker 3"),
        (partition(), {1: WHOLE}, 2, True, True, "broker 2 and broker 3"),
        (partition(1), {1: TORN}, 1, True, True, ""),
        (partition(-1, emptied=(3,)), {1: TORN, 2: TORN, 3: UNLISTED}, 2, False, True, "a directory"),
    ],
)
def test_when_the_best_log_leads(state, answers, min_isr, has_waited, may_lose, waits_for):
    assert obstacle(state, answers, min_isr, has_waited=has_waited, may_lose=may_lose) == waits_for


@pytest.mark.parametrize(
    ("logs", "lost"),
    [
        ((WHOLE, WHOLE, TORN), (10, 10, True)),
        ((TORN, TORN, WHOLE), (10, 10, True)),
        ((WHOLE, TORN, TORN), (10, 10, False)),
        ((TORN, TORN, TORN), (5, 8, False)),
    ],
)
def test_the_best_log_is_complete_only_if_the_whole_logs_cover_the_partition(logs, lost):
    found = lost_end(partition(), dict(enumerate(logs, 1)), 2)
    assert (found.end, found.reached, found.is_exact) == lost
