"""Bugs in how replicas find a leader, and end their transactions, after all hosts were down."""

from functools import partial

from barnabas.broker.log_dirs.lost_ends import LostEnds
from barnabas.broker.repair import rules
from barnabas.broker.repair.latecomers import Latecomers
from barnabas.broker.transactions.lost_records import LostRecords
from barnabas.controller.partitions import partition_change
from barnabas.replicated.transactions.machine import TransactionCoordinator
from barnabas.replicated.transactions.metadata import TransactionMetadata
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.scripted.hosts import blackouts


async def _tell_nobody(*_):
    return set()


def _bug(name, patch, promise, story, **more):
    return Mutant(name, (patch,), promise=promise, seed=1, in_ci=True, alone=partial(story, **more))


def _drawn(name, patch, promise, **more):
    return Mutant(name, (patch,), promise=promise, seed=2, kinds=("power loss",), replicas=(3, 2), pause=3.0, **more)


def _elects_the_last_leader(original, state, in_sync, rules):
    last = () if in_sync.isr or in_sync.elr else [*filter(rules.may_lead, state.last_known_elr)]
    return (last[0], False) if last else original(state, in_sync, rules)


_LAST_LEADER = wrapped(partition_change, "_elect", _elects_the_last_leader)
_NO_BOOT_ID = Patch(LostEnds, "_has_lost_power", lambda *_: False)
_ABORTS_ALONE = Patch(LostRecords, "report", _tell_nobody)

MUTANTS = (
    _bug("the host that boots last leads", _LAST_LEADER, "the records that a disk had", blackouts.all_return),
    _drawn(
        "the last known leader leads after a drawn power cut", _LAST_LEADER, "is on a disk|a disk had|worse log|in sync"
    ),
    _bug("a broker does not notice a power cut", _NO_BOOT_ID, "reported losses", blackouts.lost_before_any_checkpoint),
    _drawn("a drawn power cut loses records unnoticed", _NO_BOOT_ID, "silently"),
    _bug(
        "one log of three leads after the wait",
        Patch(rules, "covers", lambda *_: True),
        "whether the only log leads",
        blackouts.only_one_returns,
    ),
    _bug(
        "the best log keeps the start that it had when it left",
        Patch(rules, "deleted_below", lambda *_: 0),
        "the records after a deletion",
        blackouts.one_misses_a_deletion,
    ),
    _bug(
        "the replicas wait for a host for ever",
        wrapped(rules, "obstacle", lambda original, *given, **more: original(*given, **more | {"has_waited": False})),
        "nobody leads after the wait",
        blackouts.one_returns_too_late,
    ),
    _bug(
        "a latecomer truncates its further records",
        Patch(Latecomers, "may_truncate", lambda *_: True),
        "quarantined records",
        blackouts.one_returns_too_late,
    ),
    _bug(
        "a leader aborts a transaction behind its coordinator's back",
        _ABORTS_ALONE,
        "the commit succeeds after a known loss",
        blackouts.an_open_transaction_loses_records,
        is_corrupt=True,
        brokers=1,
        settings=blackouts.SCRUBS,
    ),
    _bug(
        "a coordinator forgets which transactions it has committed",
        Patch(TransactionCoordinator, "_has_committed", lambda *_: False),
        "the transaction without its marker",
        blackouts.a_marker_is_lost,
    ),
    _bug(
        "a coordinator trusts its log after a power cut",
        Patch(TransactionMetadata, "retired", lambda metadata, _: metadata),
        "the commit of a forgotten transaction",
        blackouts.the_coordinator_forgets_a_transaction,
        keep=2,
    ),
)
