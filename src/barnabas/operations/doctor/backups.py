"""Finds a scheduled backup that has failed, is overdue or has never run, and retention that a restore has raised."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.offsets import OffsetSpec, ask_for_offsets
from barnabas.operations.backup_status import TOPIC, BackupStatus, read_status
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.notation import duration_text
from barnabas.operations.snapshot import Snapshot
from barnabas.protocol.acls import AclFilter, AclOperation, AclPattern, AclPermission, AclResource
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition

_TIMEOUT_SECONDS: Final = 10.0
_MISSED_RUNS: Final = 3
_DAY_MS: Final = 86_400_000
_FIRST_RUN_MS: Final = _MISSED_RUNS * 3_600_000
_WRITERS: Final = AclFilter(AclResource.TOPIC, TOPIC, None, AclOperation.WRITE, AclPermission.ALLOW, AclPattern.LITERAL)
_WHY: Final = "a deleted topic or a lost site would lose all records since the last backup"
_START: Final = "`sudo systemctl start barnabas-backup` runs it, and `journalctl -u barnabas-backup` shows its output"


async def ask_for_backup(admin: Admin, snapshot: Snapshot, failures: list[str]) -> BackupStatus | None:
    """None if it cannot be read. A user who may not read it is told nothing."""
    try:
        with trio.fail_after(_TIMEOUT_SECONDS):
            is_listed = any(topic.name == TOPIC for topic in snapshot.topics)
            status = await read_status(admin) if is_listed else BackupStatus()
            with suppress(BrokerError):  # without ACLs, or the permission to see them, nothing says that one is due
                if not status.is_expected and await admin.describe_acls(_WRITERS):
                    status = await read_status(admin)  # raises if the topic is only hidden from this user
                    status.is_expected = status.is_expected or await _has_old_records(admin, snapshot)
            return status
    except (ClientError, trio.TooSlowError) as error:
        if not (isinstance(error, BrokerError) and error.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED):
            failures.append(f"the backup: {str(error) or f'no response in {_TIMEOUT_SECONDS:g} s'}")
    return None


async def _has_old_records(admin: Admin, snapshot: Snapshot) -> bool:
    """A cluster does not tell its age, but its first records do."""
    firsts: dict[TopicPartition, OffsetSpec] = {
        (topic.name, each): 0 for topic in snapshot.topics for each in topic.partitions
    }
    found = (await ask_for_offsets(admin.cluster, firsts, timeout_seconds=_TIMEOUT_SECONDS / 2)).values()
    limit = time.time() * 1000 - _FIRST_RUN_MS
    return any(0 <= each.timestamp < limit for each in found if not isinstance(each, ClientError))


def check(seen: Examination) -> Iterator[Finding]:
    if seen.backup is not None:
        yield from _raised_retention(seen, seen.backup)
        if seen.backup.is_expected:
            yield from _last_run(seen.backup)


def _raised_retention(seen: Examination, status: BackupStatus) -> Iterator[Finding]:
    """A note during the day that the user has to decide, and then a warning. Any change of a limit is a decision."""
    for topic in seen.snapshot.topics:
        if (raised := status.raised.get(topic.name)) is None or raised.topic_id != topic.topic_id:
            continue
        configs = seen.topic_configs.get(topic.name, {})
        if limits := {name: old for name, (old, new) in raised.limits.items() if configs.get(name) == str(new)}:
            options = " ".join(f"--set {name}={value}" for name, value in limits.items())
            yield Finding(
                Severity.NOTE if time.time() * 1000 - raised.time_ms < _DAY_MS else Severity.WARNING,
                "retention-raised",
                f"topic {topic.name}",
                f"a restore has raised its {' and '.join(limits)}",
                "it keeps more records than before, and may fill the disks",
                f"`barnabas topic alter {topic.name} {options}` sets it back, and lets the old records expire",
            )


def _last_run(status: BackupStatus) -> Iterator[Finding]:
    success, failure = status.success, status.failure
    age_ms = 0 if success is None else round(time.time() - success.time_ms / 1000) * 1000
    last = "has never succeeded" if success is None else f"last succeeded {duration_text(max(age_ms, 0))} ago"
    if failure is not None:
        problem = f"{last}, and failed on {failure.host}: {failure.error}"
        yield Finding(Severity.WARNING, "backup-failed", "the backup", problem, _WHY, f"on {failure.host}, {_START}")
    elif success is None or age_ms > _MISSED_RUNS * success.interval_ms:
        host = "the first controller's host" if success is None else success.host
        yield Finding(Severity.WARNING, "backup-overdue", "the backup", last, _WHY, f"on {host}, {_START}")
    elif success.inexact_points >= _MISSED_RUNS:
        yield Finding(
            Severity.WARNING,
            "backup-inexact",
            "the backup",
            f"its last {success.inexact_points} points are inexact",
            "a restore may have half a transaction, and so wrong totals",
            f"on {success.host}, `journalctl -u barnabas-backup` has the reason; see docs/reference/backups.md",
        )
