"""A backup's hold on commits."""

import pytest

from barnabas.broker.transactions.commit_hold import LEASE_SECONDS
from barnabas.protocol.errors import ErrorCode
from barnabas.replicated.responses import OnceWaiter
from barnabas.replicated.transactions.metadata import TransactionState
from tests.support.coordinators.transaction_harness import TransactionHarness, begun


@pytest.fixture
def coordinator():
    return TransactionHarness()


def ask(coordinator):
    """The list that gets the hold's number, or the error."""
    responses = []
    coordinator.hold.begin(OnceWaiter(lambda it: responses.append(it[0]), lambda it: responses.append(it.code)))
    return responses


@pytest.mark.parametrize("version", [4, 5])
def test_a_commit_waits_for_the_release(coordinator, version):
    producer, [hold] = begun(coordinator, version=version), ask(coordinator)
    commit = coordinator.end(producer, commit=True, version=version)
    assert not coordinator.hold.release(hold + 1)
    assert coordinator.state().state is TransactionState.ONGOING
    assert coordinator.hold.release(hold)
    assert (commit.response.error_code, coordinator.state().state) == (0, TransactionState.PREPARE_COMMIT)


def test_an_abort_does_not_wait(coordinator):
    producer, [hold] = begun(coordinator), ask(coordinator)
    assert coordinator.ended(producer, commit=False) == ErrorCode.NONE
    assert coordinator.hold.release(hold)


def test_a_hold_is_granted_once_earlier_commits_have_their_markers(coordinator):
    coordinator.end(begun(coordinator), commit=True)
    responses = ask(coordinator)
    coordinator.hold.markers_written("tx")  # those of an outdated order
    assert responses == []
    coordinator.write_markers()
    assert coordinator.hold.release(responses[0])


def test_a_hold_is_refused_if_markers_take_too_long(coordinator):
    coordinator.end(begun(coordinator), commit=True)
    responses = ask(coordinator)
    coordinator.advance(LEASE_SECONDS)
    assert responses == [ErrorCode.REQUEST_TIMED_OUT]


def test_more_requests_extend_no_hold_and_commits_get_their_turn(coordinator):
    producer, [hold] = begun(coordinator), ask(coordinator)
    commit = coordinator.end(producer, commit=True)
    coordinator.advance(LEASE_SECONDS - 0.25)
    assert ask(coordinator) == [ErrorCode.CONCURRENT_TRANSACTIONS]
    coordinator.advance(0.25)
    assert (commit.response.error_code, coordinator.hold.release(hold)) == (0, False)
    coordinator.write_markers()
    coordinator.advance(LEASE_SECONDS - 0.25)
    assert ask(coordinator) == [ErrorCode.CONCURRENT_TRANSACTIONS]
    coordinator.advance(0.25)
    assert coordinator.hold.release(ask(coordinator)[0])


@pytest.mark.parametrize("rival", [lambda it, _: it.init(), lambda it, producer: it.end(producer, commit=False)])
def test_nothing_overtakes_a_commit_that_waits(coordinator, rival):
    producer, [hold] = begun(coordinator), ask(coordinator)
    commit = coordinator.end(producer, commit=True)
    rival(coordinator, producer)
    assert (commit.response.error_code, coordinator.state().state) == (0, TransactionState.PREPARE_COMMIT)
    assert not coordinator.hold.release(hold)


def test_a_hold_ends_before_a_transaction_times_out(coordinator):
    producer = begun(coordinator)
    coordinator.advance(58.5)
    [hold], commit = ask(coordinator), coordinator.end(producer, commit=True)
    coordinator.advance(0.5)
    assert (commit.response.error_code, coordinator.hold.release(hold)) == (0, False)


def test_a_hold_does_not_cover_a_coordinator_that_arrives(coordinator):
    [hold] = ask(coordinator)
    coordinator.loading = True
    assert not coordinator.hold.release(hold)
    assert ask(coordinator) == [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]


def test_a_hold_does_not_outlast_a_coordinator_that_leaves(coordinator):
    [hold] = ask(coordinator)
    coordinator.shards = list
    assert not coordinator.hold.release(hold)
