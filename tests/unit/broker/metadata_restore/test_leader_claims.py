"""Who leads when the controllers were restored from a backup, and the metadata are older than the logs."""

from __future__ import annotations

from dataclasses import dataclass

import pytest

from barnabas.broker.metadata_restore.leader_claims import LEAP, LogEnd, Verdict, epoch_to_claim, judge


@dataclass(frozen=True)
class State:
    """As the old metadata have it."""

    leader: int = 1
    leader_epoch: int = 5
    replicas: tuple[int, ...] = (1, 2, 3)
    isr: tuple[int, ...] = (1,)
    emptied: tuple[int, ...] = ()


SHORT, LONG, LATER, EMPTY = LogEnd(4, 100), LogEnd(4, 120), LogEnd(6, 90), LogEnd(-1, 0)


def verdict(state=None, own=LONG, others=None, *, broker_id=2, awaited=(1, 2, 3), may_wait=True, **more):
    return judge(state or State(), broker_id, own, others or {}, awaited=awaited, may_wait=may_wait, **more)


GIVEN_UP = {"awaited": (), "may_wait": False}


@pytest.mark.parametrize(
    ("own", "others", "expected"),
    [
        (LONG, {1: SHORT}, Verdict.CLAIM),
        (SHORT, {1: LONG}, Verdict.WAIT),
        (LATER, {1: LONG, 3: SHORT}, Verdict.CLAIM),
        (LONG, {1: SHORT, 3: LATER}, Verdict.WAIT),
        (LONG, {1: LONG}, Verdict.WAIT),
        (LONG, {3: LONG}, Verdict.CLAIM),
    ],
)
def test_the_latest_epoch_and_then_the_longest_log_claims(own, others, expected):
    """Of equal ones the leader that the metadata name, or else the first broker."""
    assert verdict(own=own, others={1: EMPTY, 3: EMPTY} | others) is expected


@pytest.mark.parametrize("knew_more", [False, True])
@pytest.mark.parametrize("others", [{}, {1: SHORT}, {1: None}])
def test_a_missing_replica_is_awaited_until_an_operator_gives_it_up(others, knew_more):
    alone = {"state": State(leader=2, isr=(2,)), "others": others, "knew_more": knew_more}
    assert verdict(**alone, awaited=(3,), may_wait=False) is Verdict.WAIT
    assert verdict(**alone, awaited=()) is Verdict.WAIT
    assert verdict(**alone, **GIVEN_UP) is Verdict.CLAIM


def test_an_empty_log_is_not_the_best_for_want_of_others():
    """It may be on a new disk. If the metadata have it in sync, the partition may have had no records."""
    assert verdict(own=EMPTY, **GIVEN_UP) is Verdict.WAIT
    assert verdict(State(leader=2, isr=(2,)), own=EMPTY, **GIVEN_UP) is Verdict.CLAIM
    assert verdict(own=EMPTY, others={1: EMPTY, 3: EMPTY}) is Verdict.WAIT
    assert verdict(State(leader=2), own=EMPTY, others={1: EMPTY, 3: EMPTY}) is Verdict.CLAIM


def test_an_empty_log_follows_a_leader_without_doubt():
    """As that of a partition which this broker got after the restore, while it was down."""
    assert verdict(own=EMPTY, others={1: None}) is Verdict.BELIEVE
    assert verdict(own=LogEnd(6, 0), others={1: None}) is Verdict.BEGIN_ANEW


def test_who_was_chosen_is_followed_also_by_those_that_come_later():
    others = {1: SHORT, 3: SHORT}
    chosen = State(leader=3, leader_epoch=epoch_to_claim(State(), LONG, others), isr=(3,))
    assert chosen.leader_epoch > LEAP
    assert verdict(chosen) is Verdict.BELIEVE
    assert verdict(chosen, broker_id=3) is Verdict.BELIEVE
    assert verdict(State(leader=3, leader_epoch=chosen.leader_epoch + 7), others={1: None}) is Verdict.BELIEVE
    late = LogEnd(LATER.epoch + 3, 100)  # it led in an epoch that nobody knew who was heard
    assert verdict(chosen, own=late, others={3: None}) is Verdict.BELIEVE


def test_the_epoch_is_later_than_any_that_a_log_knows():
    assert epoch_to_claim(State(), SHORT, {1: LATER, 3: None}) == 6 + LEAP
    assert epoch_to_claim(State(leader_epoch=9), SHORT, {1: LATER}) == 9 + LEAP


def test_a_leader_without_doubt_is_believed_only_with_others():
    """Its broker was down ever since the backup was made, so it misses what was acknowledged then."""
    assert verdict(others={1: None}, **GIVEN_UP) is Verdict.CLAIM
    assert verdict(State(isr=(1, 3)), others={1: None, 3: SHORT}, may_wait=False) is Verdict.CLAIM
    assert verdict(State(isr=(1, 3)), others={1: None, 3: None}) is Verdict.WAIT
    assert verdict(State(isr=(1, 3)), others={1: None, 3: None}, may_wait=False) is Verdict.BEGIN_ANEW


def test_a_replica_without_doubt_may_not_have_noticed_the_restore_yet():
    """Simulated restore 9940004: its log was the longer one, and was cut off at the end of the one that claimed."""
    assert verdict(State(leader=3, isr=(1, 2, 3)), own=SHORT, others={1: None, 3: EMPTY}) is Verdict.WAIT
    assert verdict(State(leader=3, isr=(1, 2, 3)), own=SHORT, others={1: LONG, 3: EMPTY}) is Verdict.WAIT


def test_a_leader_that_only_the_old_metadata_name_does_not_lead():
    assert verdict(State(leader=2), own=SHORT, others={1: LONG, 3: EMPTY}) is Verdict.WAIT
    assert verdict(State(leader=2), others={1: LONG, 3: EMPTY}) is Verdict.CLAIM


@pytest.mark.parametrize(
    ("others", "expected"),
    [({}, Verdict.CLAIM), ({3: None}, Verdict.BELIEVE), ({1: SHORT, 3: None}, Verdict.CLAIM)],
)
def test_a_broker_that_knew_nothing_newer_does_not_overrule_the_others_alone(others, expected):
    assert verdict(others=others, **GIVEN_UP, knew_more=False) is expected


def test_a_broker_that_knew_nothing_newer_deposes_no_working_leader():
    assert verdict(State(replicas=(1, 2)), others={1: None}, may_wait=False, knew_more=False) is Verdict.BELIEVE
