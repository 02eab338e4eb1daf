"""A node decides some things once, and then keeps the result. Each use of such a result is compared with a fresh one.

docs/internals/data-path.md lists them. Only nodes of this release are watched.
"""

from contextlib import ExitStack, contextmanager
from unittest import mock

from msgspec.structs import asdict

from barnabas.broker.partitions.partition import Partition
from barnabas.protocol.acls import AclResource
from barnabas.server.quotas.limits import ClientQuotas
from barnabas.server.requests import throttling
from barnabas.server.rights import Subject
from barnabas.storage.config import MAX_LONG
from barnabas.storage.disk.write_back import PORTION
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.validator import ProduceRules


def _bounds(_, log, *__):
    kept = log.active.bounds
    yield "the bounds of an append", kept and asdict(kept), asdict(log.active.append_bounds(log.config))
    entries = log.epochs.entries()
    yield "the latest leader epoch", log.epochs.latest, entries[-1][0] if entries else -1


def _flusher(_, log, *__):
    if not log.needs_flusher:
        unwritten = log.active.size - log.active.writing_until
        is_due = log.flush_needed(MAX_LONG - 1) or log.config.flush_ms < MAX_LONG or unwritten >= PORTION
        yield "the need for the flusher", False, is_due


def _rules(role, partition, *_):
    config = partition.log.config
    yield "the rules for batches", partition.rules, ProduceRules.of(config, full=partition.rules.full)
    by_default = 2 if len(role.replicas) - len(role.adding_replicas) >= 3 else 1
    least = min(config.min_insync_replicas or by_default, len(role.replicas))
    yield "the count of in-sync replicas", role.is_under_min_isr, len(role.isr.committed) < least


def _decide(subject, *action):
    return subject.rights.authorizer.decide(subject.rights.image().acls, subject.name, subject.host, *action).allowed


def _permission(is_allowed, subject, action):
    yield f"the permission of {subject.name}", is_allowed, _decide(subject, *action)


def _topics(allowed, subject, operation):
    topics = subject.rights.image().topics
    for key in allowed:
        name = key if isinstance(key, str) else getattr(topics.by_id.get(key), "name", None)
        yield f"the topics of {subject.name}", True, bool(name) and _decide(subject, operation, AclResource.TOPIC, name)


def _limits(account):
    return [bucket and bucket.limit for bucket in (account.produced, account.consumed, account.worked)]


def _account(account, request, quotas):
    fresh = ClientQuotas(2, 1.0)
    fresh.configure(quotas._configured)
    wanted = fresh.account(request.connection.principal.name, request.header.client_id, 0.0)
    yield "the quotas of a connection", _limits(account), _limits(wanted)


_USES = (
    (PartitionLog, "_must_roll", _bounds),
    (PartitionLog, "_write", _flusher),
    (Partition, "check_append", _rules),
    (Subject, "may", _permission),
    (Subject, "allowed_topics", _topics),
    (throttling, "account_of", _account),
)
"""Each comparison gets a call's result and its arguments, and yields what it is about, the kept and the fresh value."""


@contextmanager
def compared():
    """Raises at the end of the block, because a node would survive an exception in one of its handlers."""
    stale = []

    def watched(original, compare):
        def use(*arguments):
            result = original(*arguments)
            for what, kept, fresh in compare(result, *arguments):
                if kept != fresh:
                    stale.append(f"a stale decision: {what}: {kept}, and not {fresh}")
            return result

        return use

    with ExitStack() as stack:
        for owner, name, compare in _USES:
            stack.enter_context(mock.patch.object(owner, name, watched(getattr(owner, name), compare)))
        try:
            yield
        finally:
            if stale:
                raise AssertionError(stale[0])
