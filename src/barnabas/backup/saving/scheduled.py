"""The run that a timer starts on each of several hosts. It tells the doctor how it ended."""

from __future__ import annotations

import os
import socket
from contextlib import suppress
from dataclasses import replace
from typing import Final

from barnabas.backup.saving.base import OtherCluster
from barnabas.backup.saving.exclusions import name_idle_patterns
from barnabas.backup.saving.lock import AnotherRun, now_ms
from barnabas.backup.saving.run import RunOptions, RunResult, run_backup
from barnabas.backup.saving.settings import BackupSettings
from barnabas.backup.store import Store, open_store
from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.operations.backup_status import Origin, Outcome, read_status, write_outcome
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Report
from barnabas.operations.wording import counted, listed

_TOGETHER_MS: Final = 120_000
"""The hosts' timers fire in the same minute."""
_SILENT_RUNS: Final = 2


async def run_scheduled(admin: Admin, settings: BackupSettings, report: Report, *, is_full: bool) -> RunResult | None:
    """None if another host is taking this backup, or has just taken it for the same turn of the timers."""
    host = socket.gethostname()

    async def tell(error: str | None, inexact_points: int = 0) -> None:
        await write_outcome(admin, Outcome(now_ms(), host, settings.interval_ms, error, inexact_points))

    status = await read_status(admin)
    last = status.success
    if not is_full and last is not None and last.host != host and _is_same_turn(last):
        report(Notice(f"{last.host} has just taken the backup.", is_warning=False))
        return None
    options = RunOptions(
        keep_ms=settings.keep_ms,
        excluded=settings.excluded,
        metadata_dir=settings.metadata_dir,
        is_full=is_full,
        may_be_rebuilt=last is None,  # hosts that were installed again from the same files have the old cluster id
        verify_within_runs=settings.verify_within_runs,
    )
    try:
        await name_idle_patterns(admin, settings.exclusions, report)
        store = open_store(settings.url, settings.bucket_options)
        result = await _run_or_take_over(admin, store, options, status.origin, settings.interval_ms, report)
    except (OperationError, ClientError) as error:
        if isinstance(error, AnotherRun) and not is_full:
            report(Notice(f"Nothing to do: {error}.", is_warning=False))
            return None
        with suppress(ClientError):  # the first error matters, and the doctor will find the backup overdue
            await tell(str(error))
        raise
    lacks = [f"point {result.point.number} lacks {listed(result.missing, most=3)}"] if result.missing else []
    if not lacks:  # also before a failure, or the next host would run at once and hide that from the doctor
        await tell(None, result.inexact_points)
    if problems := [*lacks, *result.spoilt[:3]]:
        await tell("; ".join(problems))
    return result


async def _run_or_take_over(
    admin: Admin, store: Store, options: RunOptions, origin: Origin | None, interval_ms: int, report: Report
) -> RunResult:
    """A restored cluster continues the backup that it came from, once the old cluster has missed two runs.

    In a rehearsal the old cluster lives, and adds a point before that.
    """
    try:
        return await run_backup(admin, store, options, report)
    except OtherCluster as error:
        newest = (await store.points())[-1:]
        if origin is None or [Origin(it.cluster_id, it.number) for it in newest] != [origin]:
            raise
        if (left_ms := newest[0].finished_ms + _SILENT_RUNS * interval_ms - now_ms()) > 0:
            wait = counted(-(-left_ms // 60_000), "minute")
            raise OtherCluster(f"{error}. That cluster may still run, so this one waits another {wait}") from None
    report(Notice("This cluster was restored from this backup, and continues it.", is_warning=False))
    return await run_backup(admin, store, replace(options, is_full=True), report)


def _is_same_turn(last: Outcome) -> bool:
    """systemd sets TRIGGER_UNIT if a timer starts the unit. A person who starts it wants a point of this moment."""
    return "TRIGGER_UNIT" in os.environ and 0 <= now_ms() - last.time_ms < min(_TOGETHER_MS, last.interval_ms / 2)
