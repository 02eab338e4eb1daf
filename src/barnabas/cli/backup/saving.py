"""`barnabas backup run|scheduled|verify`."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable
from dataclasses import asdict
from pathlib import Path
from typing import Annotated

import msgspec
import typer

from barnabas.backup.saving.base import OtherCluster
from barnabas.backup.saving.exclusions import name_idle_patterns
from barnabas.backup.saving.run import RunOptions, RunResult, run_backup
from barnabas.backup.saving.scheduled import run_scheduled
from barnabas.backup.saving.settings import BackupSettings, any_of, parse_keep, parse_patterns, parse_settings
from barnabas.backup.saving.verify import verify_backup
from barnabas.cli.arguments.options import AsJson
from barnabas.cli.backup.options import Url, named_store
from barnabas.cli.backup.view import point_facts
from barnabas.cli.connection.access import Access, Asked, resolve
from barnabas.cli.connection.operating import Printer, operate
from barnabas.cli.connection.session import in_trio
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.cli.tier.buckets import BucketOptions
from barnabas.client.admin import Admin
from barnabas.operations.events import Event, Notice, Report
from barnabas.operations.wording import bytes_text, counted, listed
from barnabas.runtime.settings.config_providers import ConfigProviders
from barnabas.runtime.settings.properties import read_properties

Full = Annotated[bool, typer.Option("--full", help="Save all records again, also if the cluster is a new one.")]


def run(
    url: Url,
    keep: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Remove the points that are older, as in 30d or 6mo.")
    ] = None,
    exclude_topics: Annotated[
        list[str] | None,
        typer.Option(metavar="PATTERN,...", help="Leave out the topics that match these regular expressions."),
    ] = None,
    full: Full = False,
    bucket_option: BucketOptions = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Add a point to a backup: new records, topics' settings, groups' offsets, ACLs and quotas.

    The cluster keeps running, and may be Apache Kafka. Keep the backup private: it has the connectors' passwords.
    Exits with 1 if the point lacks anything, such as a topic that you may not read.
    """
    patterns = parse_patterns(exclude_topics or [], "--exclude-topics")
    keep_ms = None if keep is None else parse_keep(keep, "--keep")
    options = RunOptions(keep_ms=keep_ms, excluded=any_of(patterns), is_full=full)
    store = named_store(url, bucket_option)

    async def work(admin: Admin, report: Report) -> RunResult:
        await name_idle_patterns(admin, patterns, report)
        return await run_backup(admin, store, options, report)

    _save(access, work, as_json=as_json)


def scheduled(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="Kafka client settings, and `backup.` settings.")],
    full: Full = False,
    as_json: AsJson = False,
) -> None:
    """Add a point as FILE says, with the metadata backup, and record the outcome for `barnabas doctor`.

    A timer runs this on the controllers' hosts, and one of them takes the backup. Each run also verifies a share of it.
    """
    access, settings = read_settings(file)
    _save(access, lambda admin, report: run_scheduled(admin, settings, report, is_full=full), as_json=as_json)


def read_settings(file: Path) -> tuple[Access, BackupSettings]:
    """Raises UsageError or InvalidInput."""
    access = resolve(Asked(command_config=file))
    values = {entry.name: entry.value.strip() for entry in read_properties(file)[0]}
    if not values.get("bootstrap.servers"):
        raise UsageError(f"{file} does not set bootstrap.servers")
    providers = ConfigProviders(values)
    return access, parse_settings({name: providers.resolve(value) for name, value in values.items()})


def _save(access: Access, work: Callable[[Admin, Report], Awaitable[RunResult | None]], *, as_json: bool) -> None:
    warnings: list[str] = []

    def collecting(admin: Admin, report: Report) -> Awaitable[RunResult | None]:
        def collect(event: Event) -> None:
            if isinstance(event, Notice) and event.is_warning:
                warnings.append(event.text)
            report(event)

        return work(admin, collect)

    mask = os.umask(0o077)  # in a folder, only the owner may read the backup
    try:
        result = operate(access, collecting, "saving")
    except OtherCluster as error:
        raise CommandError(f"{error}; to continue with this cluster, run the command once with --full") from None
    finally:
        os.umask(mask)
    if as_json:
        missing = [] if result is None else msgspec.to_builtins(result.missing)
        point, removed = (None, []) if result is None else (point_facts(result.point), result.removed)
        show_json({"point": point, "missing": missing, "removed_points": removed, "warnings": warnings})
    elif result is not None:
        sizes = f"{bytes_text(result.point.size)}, of which {bytes_text(result.point.added)} are new"
        say(f"Saved point {result.point.number}: {counted(result.point.topics, 'topic')}, {sizes}.")
        if result.removed:
            say(f"Removed {counted(len(result.removed), 'old point')}.")
    for text in () if result is None else result.spoilt:
        say(f"barnabas: {text}", err=True)
    if result is not None and result.missing:
        for each in result.missing:
            say(f"barnabas: not saved: {each}", err=True)
        raise CommandError(f"point {result.point.number} is incomplete")
    if result is not None and result.spoilt:
        raise CommandError(f"point {result.point.number} is saved, but older points are corrupt")


def verify(url: Url, bucket_option: BucketOptions = None, as_json: AsJson = False) -> None:
    """Read all points of a backup, and check their checksums and batches. This needs no cluster."""
    printer = Printer("checking")
    try:
        found = in_trio(verify_backup, named_store(url, bucket_option), printer.report)
    finally:
        printer.close()
    if as_json:
        show_json(asdict(found))
    elif not found.problems:
        say(f"Checked {counted(found.points, 'point')} with {bytes_text(found.size)}: nothing is lost or corrupt.")
    for problem in found.problems:
        say(f"barnabas: {problem.text} (in points {listed(problem.points)})", err=True)
    if found.problems:
        if max(found.sound_points, default=0) > max(max(problem.points) for problem in found.problems):
            raise CommandError(f"these older points are corrupt, but the newest, {found.sound_points[-1]}, is sound")
        raise CommandError("the backup is corrupt; to add a sound point, use `barnabas backup run --full`")
