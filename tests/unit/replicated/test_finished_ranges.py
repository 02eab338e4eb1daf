"""The finished ranges of a share partition, as a backup saves and restores them."""

import pytest

from barnabas.broker.shares.ledger import Ledger, Rules
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.share_state.finished import as_batches, finished_in
from barnabas.replicated.share_state.values import ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, StateBatch


def test_neighbours_are_joined_and_a_waiting_dead_letter_is_not_finished():
    states = [AVAILABLE, ACKNOWLEDGED, ARCHIVED, ARCHIVING, ACKNOWLEDGED]
    assert finished_in(StateBatch(at, at, state, 1) for at, state in enumerate(states, 5)) == (6, 8, 9, 10)


def test_restored_ranges_are_saved_again_and_a_leader_skips_them():
    batches = as_batches(5, (5, 8, 9, 10))
    assert finished_in(batches) == (5, 8, 9, 10)
    ledger = Ledger(Rules(30.0, 5, 100), 5, batches)
    assert (ledger.start, ledger.end) == (8, 10)


@pytest.mark.parametrize(
    ("start", "finished"),
    [(5, [6]), (5, [4, 6]), (5, [7, 7]), (5, [8, 9, 6, 7]), (-1, [1, 2]), (0, range(100_000))],
)
def test_impossible_ranges_are_refused(start, finished):
    with pytest.raises(WireError) as refused:
        as_batches(start, finished)
    assert refused.value.code is ErrorCode.INVALID_REQUEST
