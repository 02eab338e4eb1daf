"""Producers whose epochs are used up: who gets another producer id, and when (KIP-360, KIP-890, KAFKA-20090)."""

from __future__ import annotations

import pytest

from barnabas.protocol.errors import ErrorCode
from barnabas.replicated.transactions.metadata import TransactionState
from tests.support.coordinators.transaction_harness import TransactionHarness, begun, with_epoch

SECOND = 5
"""The version of EndTxn that stands for the second version of the protocol."""
T0 = ("t", 0)


@pytest.fixture
def coordinator() -> TransactionHarness:
    return TransactionHarness()


def test_epochs_that_are_used_up_give_another_producer_id(coordinator: TransactionHarness) -> None:
    coordinator.initialized()
    last = with_epoch(coordinator, 32766)
    assert coordinator.initialized(producer=last) == (1002, 0)
    assert coordinator.initialized(producer=last) == (1002, 0)
    assert coordinator.init(producer=(1001, 32765)).response.error_code == ErrorCode.PRODUCER_FENCED


@pytest.mark.parametrize("epoch", [32766, 32767])
def test_a_producer_in_the_last_epoch_can_be_fenced(coordinator: TransactionHarness, epoch: int) -> None:
    """KAFKA-20090: there is one epoch to fence it with, and none after. The next is of another producer id."""
    begun(coordinator, version=SECOND, epoch=epoch)
    assert coordinator.init().response.error_code == ErrorCode.CONCURRENT_TRANSACTIONS
    assert coordinator.outbox.orders[0].producer_epoch == 32767
    coordinator.write_markers()
    assert coordinator.initialized() == (1002, 1)


def test_a_producer_in_the_last_epoch_is_fenced_in_the_first_version_too() -> None:
    coordinator = TransactionHarness(server_version=1)
    producer = begun(coordinator, epoch=32766)
    assert coordinator.init().response.error_code == ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator.write_markers()
    assert coordinator.init(producer=producer).response.error_code == ErrorCode.PRODUCER_FENCED
    assert coordinator.initialized() == (1002, 0)


def test_nobody_works_in_the_epoch_that_fences_the_last_one(coordinator: TransactionHarness) -> None:
    """A marker of that epoch could not be told from one of the transaction before."""
    producer = begun(coordinator, version=SECOND, epoch=32766)
    coordinator.advance(100)
    coordinator.write_markers()
    assert coordinator.ended(producer, commit=True) == ErrorCode.INVALID_PRODUCER_ID_MAPPING
    assert coordinator.initialized(producer=producer) == (1002, 0)


def test_without_a_producer_id_the_client_is_to_try_again(coordinator: TransactionHarness) -> None:
    begun(coordinator, version=SECOND, epoch=32766)
    coordinator.has_producer_ids = False
    for id in ("tx", "new"):
        assert coordinator.init(id=id).response.error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    assert coordinator.state().state is TransactionState.ONGOING


def test_without_a_producer_id_what_takes_too_long_is_aborted_later(coordinator: TransactionHarness) -> None:
    begun(coordinator, version=SECOND, epoch=32766)
    coordinator.add(coordinator.initialized(id="other"), T0, id="other", version=5)
    coordinator.has_producer_ids = False
    coordinator.advance(100)
    assert coordinator.state().state is TransactionState.ONGOING
    assert coordinator.state("other").state is TransactionState.PREPARE_ABORT
    coordinator.has_producer_ids = True
    coordinator.advance(10)
    assert coordinator.state().state is TransactionState.PREPARE_ABORT


def test_a_transaction_in_the_last_epoch_ends_with_another_producer_id(coordinator: TransactionHarness) -> None:
    producer = begun(coordinator, version=SECOND, epoch=32766)
    response = coordinator.end(producer, commit=True, version=SECOND).response
    assert (response.producer_id, response.producer_epoch) == (1002, 0)
    assert coordinator.outbox.orders[0].producer_epoch == 32767
    assert coordinator.add((1002, 0), T0) == {T0: ErrorCode.CONCURRENT_TRANSACTIONS}
    coordinator.write_markers()
    again = coordinator.end(producer, commit=True, version=SECOND).response
    assert (again.error_code, again.producer_id, again.producer_epoch) == (ErrorCode.NONE, 1002, 0)
    assert coordinator.add((1002, 0), T0, version=5) == {T0: ErrorCode.NONE}


# After a possible loss of the coordinator's records


def resume(coordinator, producer, version):
    """Do what a client of this version does after an abortable error."""
    response = coordinator.end(producer, commit=False, version=version).response
    if version == SECOND:
        assert response.error_code == ErrorCode.NONE
        return response.producer_id, response.producer_epoch
    assert response.error_code == ErrorCode.UNKNOWN_PRODUCER_ID
    return coordinator.initialized(producer=producer)


@pytest.mark.parametrize("epoch", [0, 7, 32766])
@pytest.mark.parametrize(
    ("version", "adding", "error"),
    [(4, 3, ErrorCode.UNKNOWN_PRODUCER_ID), (SECOND, 5, ErrorCode.TRANSACTION_ABORTABLE)],
)
def test_an_interrupted_producer_aborts_and_gets_a_new_producer_id(coordinator, epoch, version, adding, error):
    coordinator.initialized()
    old = with_epoch(coordinator, epoch)
    coordinator.doubt_the_log()
    coordinator.fail_over()
    assert coordinator.add(old, version=adding) == {T0: error}
    assert resume(coordinator, old, version) == (1002, 0)
    coordinator.fail_over()
    assert resume(coordinator, old, version) == (1002, 0), "the first response may have been lost"
    assert coordinator.add((1002, 0), version=adding) == {T0: ErrorCode.NONE}
    assert coordinator.ended(old, commit=False, version=version) == ErrorCode.INVALID_PRODUCER_ID_MAPPING
    assert coordinator.ended((1002, 0), commit=True, version=version) == ErrorCode.NONE


@pytest.mark.parametrize("version", [4, SECOND])
def test_an_interrupted_transaction_can_only_be_aborted(coordinator, version):
    producer = begun(coordinator, version=version)
    coordinator.doubt_the_log()
    assert coordinator.ended(producer, commit=False, version=version) == ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator.write_markers()
    assert coordinator.state().state is TransactionState.COMPLETE_ABORT
    assert coordinator.ended(producer, commit=True, version=version) == ErrorCode.PRODUCER_FENCED
    assert resume(coordinator, producer, version)[0] > producer[0]
    assert coordinator.ended(producer, commit=True, version=version) == ErrorCode.INVALID_PRODUCER_ID_MAPPING


@pytest.mark.parametrize("steps", ["replace doubt", "doubt replace", "doubt resume replace"])
def test_a_replaced_producer_does_not_resume(coordinator, steps):
    zombie = coordinator.initialized()
    actions = {
        "replace": coordinator.initialized,
        "doubt": coordinator.doubt_the_log,
        "resume": lambda: resume(coordinator, zombie, SECOND),
    }
    for step in steps.split():
        actions[step]()
    fatal = (ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    assert coordinator.add(zombie)[T0] in fatal
    assert coordinator.ended(zombie, commit=False, version=SECOND) in fatal
    assert coordinator.init(producer=zombie).response.error_code == ErrorCode.PRODUCER_FENCED


def test_an_interrupted_producer_waits_for_a_producer_id(coordinator):
    producer = coordinator.initialized()
    coordinator.doubt_the_log()
    coordinator.has_producer_ids = False
    assert coordinator.init(producer=producer).response.error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    assert coordinator.ended(producer, commit=False, version=SECOND) == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
