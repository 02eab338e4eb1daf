"""Checks one batch against a log's producers and appends it, as a leader does."""

from typing import NamedTuple

from barnabas.protocol.records.batch import end_txn_marker


class Appended(NamedTuple):
    first_offset: int
    last_offset: int
    duplicate: bool
    timestamp: int
    """The largest one."""


def append_as_leader(log, batch, leader_epoch, now_ms, *, sequenced=True):
    if batch.has_producer_id and (known := log.producers.check(batch, sequenced=sequenced)):
        return Appended(known.first_offset, known.last_offset, True, known.timestamp)
    log.append_checked([batch], leader_epoch, now_ms)
    return Appended(batch.base_offset, batch.last_offset, False, batch.max_timestamp)


def append_end(log, batch, leader_epoch, now_ms, *, transaction_version):
    """`batch` is a marker."""
    log.producers.check_marker(batch, end_txn_marker(next(batch.records())), transaction_version)
    log.append_checked([batch], leader_epoch, now_ms)
    return Appended(batch.base_offset, batch.last_offset, False, batch.max_timestamp)
