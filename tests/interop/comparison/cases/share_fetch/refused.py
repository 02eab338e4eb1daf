"""Requests and acknowledgements that are refused."""

from __future__ import annotations

from tests.interop.comparison.case import case
from tests.interop.comparison.requests.share_fetching import LATE, NOTHING, Queue
from tests.support.clusters.share_requests import ACCEPT, RENEW

NO_TOPIC = b"no such topic..."


@case(1, 2)
def sessions_out_of_order(talk, version):
    a = Queue(talk, version, 1).member("a")
    for epoch in (1, -1, -2):
        a.fetch(epoch=epoch)
        a.acknowledge(epoch=epoch)
    a.acknowledge(epoch=0)
    a.fetch((0, 0, ACCEPT), epoch=0)
    a.fetch()
    for epoch in (2, -2, 2**31 - 1):
        a.fetch((0, 0, ACCEPT), epoch=epoch)
        a.acknowledge((0, 0, ACCEPT), epoch=epoch)
    a.fetch(epoch=0, **NOTHING)
    a.acknowledge((0, 0, ACCEPT))
    a.acknowledge(epoch=-1)
    a.acknowledge()


@case(2)
def names_that_are_missing_or_too_long(talk, version):
    queue = Queue(talk, version, start=None)
    for name, group in ((None, ...), ("", ...), ("m" * 37, ...), ("a", None)):
        member = queue.member(name)
        member.fetch(group=group)
        member.acknowledge(group=group)


@case(1, 2)
def acknowledgements_that_are_refused(talk, version):
    queue = Queue(talk, version, 4, 4)
    a, b = queue.member("a"), queue.member("b")
    a.fetch(max_records=1)
    b.fetch()
    for wrong in (
        [(4, 7, ACCEPT)],
        [(3, 4, ACCEPT)],
        [(0, 1, ACCEPT), (5, 5, ACCEPT)],
        [(8, 8, ACCEPT)],
        [(0, 2**63 - 1, ACCEPT)],
        [(-(2**63), 3, ACCEPT)],
        [(2, 1, ACCEPT)],
        [(0, 2, ACCEPT), (1, 3, ACCEPT)],
        [(0, 2, ACCEPT), (2, 3, ACCEPT)],
        [(2, 3, ACCEPT), (0, 1, ACCEPT)],
        [(0, 3)],
        [(0, 3, ACCEPT, ACCEPT)],
        [(0, 3, 5)],
        [(0, 3, -1)],
        [(0, 3, RENEW)],
    ):
        a.acknowledge(*wrong)
        a.fetch(*wrong, max_records=0)
    b.acknowledge((4, 7, ACCEPT))
    b.acknowledge((4, 7, ACCEPT))
    a.acknowledge((0, 3, ACCEPT))
    a.acknowledge((0, 3, ACCEPT))
    a.acknowledge((8, 8, ACCEPT))


@case(1, 2)
def partitions_that_are_not_there(talk, version):
    queue = Queue(talk, version, 1)
    for name, broker, where in (("a", 1, {"topic_id": NO_TOPIC}), ("b", 1, {"partitions": [7]}), ("c", 2, {})):
        member = queue.member(name, broker)
        member.fetch(**where)
        member.fetch((0, 0, ACCEPT), **where)
        member.acknowledge((0, 0, ACCEPT), **where)
        member.acknowledge(**where)


@case(2)
def a_group_without_state(talk, version):
    a = Queue(talk, version, 1, start=None).member("a")
    a.fetch(**LATE)
    a.acknowledge((0, 0, ACCEPT))


@case(2)
def offsets_that_were_altered_meanwhile(talk, version):
    queue = Queue(talk, version, 3)
    a = queue.member("a")
    a.fetch()
    queue.initialize(2, 1)
    a.acknowledge((0, 2, ACCEPT))
    a.fetch()


@case(2, difference="Delivery to share groups")
def an_unknown_acquire_mode(talk, version):
    Queue(talk, version, 1).member("a").fetch(share_acquire_mode=2)
