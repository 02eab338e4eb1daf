"""The rules of a share partition, one at a time."""

from __future__ import annotations

import pytest

from barnabas.broker.shares.acknowledgements import Acknowledgement, Kind, read_acknowledgements
from barnabas.broker.shares.ledger import Claim, Ledger, Rules
from barnabas.broker.shares.sessions import CLOSE, OPEN, Member, Sessions
from barnabas.broker.shares.spans import COMPLETE, State
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.share_fetch import ShareFetchRequest
from barnabas.replicated.share_state.batches import merge_into
from barnabas.replicated.share_state.values import StateBatch


def new(stored=(), start=0, **rules):
    return Ledger(Rules(**{"lock_duration": 30, "delivery_limit": 5, "max_locks": 100, **rules}), start, stored)


def fetch(ledger, owner="a", most=500, *, batch=10, log_end=1000, batch_size=500, exact=False, now=0):
    """From a log with `batch` records in each batch. Returns first offset, last offset and delivery count."""
    claim = Claim(owner, most, batch_size, is_exact=exact)
    while not claim.is_full and (offset := ledger.next_offset()) is not None and offset < log_end:
        first = offset - offset % batch
        ledger.acquire(claim, first, first + batch, now)
    return [(span.first, span.end - 1, span.deliveries) for span in claim.spans]


def say(ledger, first, last, kind, owner="a", now=0):
    return ledger.acknowledge(owner, [Acknowledgement(first, last + 1, kind)], now)


def store(ledger):
    write = ledger.next_write()
    ledger.replay(write)
    return write


def refusal(call, *arguments, **keywords):
    with pytest.raises(WireError) as raised:
        call(*arguments, **keywords)
    return raised.value.code


def test_max_records_is_rounded_up_to_the_batch_unless_the_mode_is_exact():
    ledger = new()
    assert fetch(ledger, most=15) == [(0, 19, 1)]
    assert fetch(ledger, "b", most=15, exact=True) == [(20, 34, 1)]
    assert fetch(ledger, most=1) == [(35, 39, 1)]


def test_batch_size_splits_ranges_between_batches():
    assert fetch(new(), most=50, batch_size=15) == [(0, 19, 1), (20, 39, 1), (40, 49, 1)]


def test_only_unfinished_records_count_against_the_limit():
    ledger = new()
    assert fetch(ledger) == [(0, 99, 1)]
    say(ledger, 10, 99, Kind.ACCEPT)
    assert fetch(ledger) == []
    store(ledger)
    assert fetch(ledger) == [(100, 189, 1)]
    assert fetch(ledger) == []


def test_the_state_stays_small_however_many_records_pass_a_stuck_one():
    """Neighbours differ in their outcomes and their delivery counts, which would keep them apart at the coordinator."""
    ledger, stored = new(), []
    fetch(ledger, "stuck", most=1, exact=True)
    while ledger.end < 20_000:
        for first, last, deliveries in fetch(ledger, log_end=10**9):
            for offset in range(first, last + 1):
                kind = (Kind.ACCEPT, Kind.REJECT, Kind.RELEASE)[offset % 3] if deliveries == 1 else Kind.ACCEPT
                say(ledger, offset, offset, kind)
        write = store(ledger)
        merge_into(stored, write.batches, write.start)
        assert len(ledger.spans) < 200
        assert len(stored) < 300
    successor = new(stored)
    got = [at for first, last, _ in fetch(successor, log_end=ledger.end) for at in range(first, last + 1)]
    assert got == [at for span in ledger.spans if span.state not in COMPLETE for at in range(span.first, span.end)]
    assert got[0] == 0
    assert successor.next_offset() == ledger.end


def test_with_kafkas_defaults_one_unacknowledged_record_holds_the_window():
    ledger = new(counts_complete=True)
    assert fetch(ledger) == [(0, 99, 1)]
    say(ledger, 1, 99, Kind.ACCEPT)
    write = store(ledger)
    assert (write.start, write.complete, write.batches) == (0, 99, [StateBatch(1, 99, State.ACKNOWLEDGED, 1)])
    assert fetch(ledger) == []
    say(ledger, 0, 0, Kind.RELEASE)
    store(ledger)
    assert fetch(ledger) == [(0, 0, 2)]
    say(ledger, 0, 0, Kind.ACCEPT)
    write = store(ledger)
    assert (write.start, write.complete, write.batches) == (100, 0, [])


def test_a_released_record_comes_back_only_once_its_count_is_durable():
    ledger = new()
    fetch(ledger, log_end=10)
    say(ledger, 0, 9, Kind.RELEASE)
    write = ledger.next_write()
    assert fetch(ledger, "b", log_end=10) == []
    ledger.replay(write)
    assert fetch(ledger, "b", log_end=10) == [(0, 9, 2)]


def test_after_a_failed_write_the_member_still_holds_its_records():
    ledger = new()
    fetch(ledger, most=10)
    say(ledger, 0, 9, Kind.ACCEPT)
    ledger.roll_back(ledger.next_write())
    assert (ledger.start, ledger.locked) == (0, 10)
    assert say(ledger, 0, 9, Kind.ACCEPT)


def test_a_failed_write_does_not_give_locks_back_to_a_member_that_has_gone():
    ledger = new()
    fetch(ledger, most=10)
    say(ledger, 0, 9, Kind.ACCEPT)
    write = ledger.next_write()
    ledger.release_all("a")
    ledger.roll_back(write)
    assert ledger.expire(1) == 10


def test_a_renewal_moves_the_deadline_of_its_records_only():
    ledger = new()
    fetch(ledger, most=10)
    assert not say(ledger, 2, 3, Kind.RENEW, now=20)
    assert [ledger.expire(now) for now in (29, 30, 49, 50)] == [0, 8, 0, 2]


def test_a_group_can_forbid_renewals():
    ledger = new(may_renew=False)
    fetch(ledger)
    assert refusal(say, ledger, 0, 0, Kind.RENEW) == ErrorCode.INVALID_RECORD_STATE


def test_records_that_keep_failing_come_in_smaller_portions_and_at_last_alone():
    ledger, sizes = new(), {}
    while got := fetch(ledger, batch=16, log_end=16):
        sizes.setdefault(got[0][2], sum(last - first + 1 for first, last, _ in got))
        ledger.release_all("a")
        store(ledger)
    assert sizes == {1: 16, 2: 16, 3: 16, 4: 8, 5: 1}
    assert ledger.start == 16


def test_a_dead_letter_holds_the_start_until_it_is_written_also_for_the_next_leader():
    ledger = new(has_dead_letters=True)
    fetch(ledger, most=10)
    say(ledger, 0, 0, Kind.REJECT)
    say(ledger, 1, 9, Kind.ACCEPT)
    write = store(ledger)
    successor = new(write.batches, write.start, has_dead_letters=True)
    assert [(span.first, span.end, span.is_rejected) for span in successor.dead_letters()] == [(0, 1, True)]
    successor.archive(successor.dead_letters())
    assert store(successor).start == 10


def test_records_that_the_log_has_deleted_free_the_window_and_can_still_be_acknowledged():
    ledger = new()
    fetch(ledger)
    ledger.log_starts_at(500)
    assert not say(ledger, 0, 99, Kind.ACCEPT)
    assert store(ledger).start == 500


@pytest.mark.parametrize(
    ("first", "last", "error"),
    [
        (5, 10, ErrorCode.INVALID_RECORD_STATE),
        (4, 5, ErrorCode.INVALID_RECORD_STATE),
        (20, 20, ErrorCode.INVALID_REQUEST),
        (5, 2**63 - 1, ErrorCode.INVALID_REQUEST),
    ],
)
def test_one_bad_range_refuses_them_all(first, last, error):
    ledger = new()
    fetch(ledger, most=10)
    fetch(ledger, "b", most=10)
    both = [Acknowledgement(0, 5, Kind.ACCEPT), Acknowledgement(first, last + 1, Kind.ACCEPT)]
    assert refusal(ledger.acknowledge, "a", both, 0) == error
    assert not ledger.has_decisions


def test_many_records_in_flight_and_a_long_backlog_need_few_spans():
    ledger = new(max_locks=100_000)
    for _ in range(3):
        ((first, last, _),) = fetch(ledger, most=100_000, batch=1000, batch_size=100_000, log_end=10**9)
        assert (ledger.locked, len(ledger.spans)) == (100_000, 1)
        for offset in range(first + 1000, last, 1000):
            say(ledger, offset, offset + 999, Kind.ACCEPT)
            store(ledger)
            assert len(ledger.spans) <= 3
        say(ledger, first, first + 999, Kind.ACCEPT)
        store(ledger)
        assert not ledger.spans


def batches(*each):
    make = ShareFetchRequest.AcknowledgementBatch
    return [make(first_offset=first, last_offset=last, acknowledge_types=kinds) for first, last, kinds in each]


def test_kinds_for_single_records_become_ranges():
    assert read_acknowledgements(batches((3, 6, [1, 1, 2, 0]), (9, 2**62, [4])), may_renew=True) == [
        (3, 5, Kind.ACCEPT),
        (5, 6, Kind.RELEASE),
        (6, 7, Kind.GAP),
        (9, 2**62 + 1, Kind.RENEW),
    ]


@pytest.mark.parametrize(
    "wrong",
    [
        [(1, 0, [1])],
        [(0, 0, [])],
        [(0, 2, [1, 1])],
        [(0, 0, [4])],
        [(0, 0, [-1])],
        [(-2, 0, [1])],
        [(0, 5, [1]), (4, 6, [1])],
    ],
)
def test_malformed_acknowledgements_are_refused(wrong):
    assert refusal(read_acknowledgements, batches(*wrong), may_renew=False) == ErrorCode.INVALID_REQUEST


def test_session_epochs_count_up_and_wrap_to_one():
    sessions, member = Sessions(), Member("g", "m", "User:a")
    session = sessions.open(member, 1)
    for wrong in (OPEN, 2, -2):
        assert refusal(sessions.resume, member, wrong) == ErrorCode.INVALID_SHARE_SESSION_EPOCH
    session.epoch = 2**31 - 1
    assert [sessions.resume(member, epoch) for epoch in (2**31 - 1, 1, 2, CLOSE)] == [session] * 4


def test_another_user_cannot_reach_or_displace_a_session():
    sessions, member, other = Sessions(), Member("g", "m", "User:a"), Member("g", "m", "User:b")
    session = sessions.open(member, 1)
    assert refusal(sessions.resume, other, 1) == ErrorCode.SHARE_SESSION_NOT_FOUND
    assert refusal(sessions.open, other, 1) == ErrorCode.SHARE_SESSION_LIMIT_REACHED
    assert sessions.open(member, 1) is session
