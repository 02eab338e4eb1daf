"""`barnabas tier status|verify|restore`."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from barnabas.cli.arguments.confirmation import Yes, confirm, named
from barnabas.cli.arguments.options import AsJson, noun, parse_pairs
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.operating import Printer, operate
from barnabas.cli.connection.session import in_trio, with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.tier.bucket_view import show_contents, show_plan, show_restored, show_verified
from barnabas.cli.tier.buckets import (
    Bucket,
    BucketConfig,
    BucketOptions,
    cluster_location,
    is_same_store,
    named_location,
)
from barnabas.cli.tier.view import show_status
from barnabas.client.admin import Admin
from barnabas.operations.tier.access import open_bucket
from barnabas.operations.tier.contents import StoredTopic, bucket_contents
from barnabas.operations.tier.lost_records import remote_parts, with_lost_records
from barnabas.operations.tier.planning import plan_restore
from barnabas.operations.tier.restore import RestoredTopic, execute_restore
from barnabas.operations.tier.status import tier_status
from barnabas.operations.tier.verify import verify_bucket
from barnabas.runtime.async_bucket import AsyncBucket
from barnabas.storage.bucket.location import BucketLocation

app = noun("Tiered storage: show and check what is in the bucket, and restore topics from it.")

Topics = Annotated[list[str] | None, typer.Argument(metavar="TOPIC", show_default=False)]
ClusterId = Annotated[str | None, typer.Option(metavar="ID", help="Only this one of the clusters in the bucket.")]


@app.command()
def status(
    topics: Topics = None,
    partitions: Annotated[bool, typer.Option("--partitions", help="A line for each partition.")] = False,
    bucket: Bucket = None,
    bucket_option: BucketOptions = None,
    bucket_config: BucketConfig = None,
    cluster_id: ClusterId = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Show the local and remote parts of tiered topics, and their upload lag. Exits with 1 if a topic is failing.

    With --bucket or --bucket-config, show the clusters and topics that a bucket holds. This needs no cluster.
    """
    location = named_location(bucket, bucket_option, bucket_config)
    if location is not None:
        stored = in_trio(partial(bucket_contents, _opened(location), topics or (), cluster_id=cluster_id))
        show_contents(stored, by_partition=partitions, as_json=as_json)
    elif cluster_id is not None:
        raise UsageError("--cluster-id needs --bucket or --bucket-config")
    else:
        found = with_admin(access, lambda admin: tier_status(admin, topics or None))
        show_status(found, topics or (), by_partition=partitions, as_json=as_json)


@app.command()
def verify(
    topics: Topics = None,
    deep: Annotated[bool, typer.Option("--deep", help="Read everything, and check checksums and batches.")] = False,
    bucket: Bucket = None,
    bucket_option: BucketOptions = None,
    bucket_config: BucketConfig = None,
    cluster_id: ClusterId = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Check that all segments are in the bucket and whole, and list objects that belong to no segment.

    The cluster may run meanwhile. Without --bucket or --bucket-config, this checks the cluster's own topics.
    """

    async def own(admin: Admin) -> tuple[BucketLocation, str, list[StoredTopic]]:
        location, own_id = await cluster_location(admin), (await admin.describe_cluster()).cluster_id
        needed = await remote_parts(admin, own_id, topics or ()) if cluster_id in (None, own_id) else []
        return location, cluster_id or own_id, needed

    location = named_location(bucket, bucket_option, bucket_config)
    needed: list[StoredTopic] = []
    if location is None:
        location, cluster_id, needed = with_admin(access, own)
    printer, check = Printer("checking"), partial(verify_bucket, _opened(location), topics or ())
    try:
        results = in_trio(partial(check, cluster_id=cluster_id, deep=deep, report=printer.report))
    finally:
        printer.close()
    show_verified(with_lost_records(results, needed), as_json=as_json)


@app.command()
def restore(
    topics: Annotated[list[str] | None, typer.Argument(metavar="TOPIC[=NEW_NAME]", show_default=False)] = None,
    bucket: Bucket = None,
    bucket_option: BucketOptions = None,
    bucket_config: BucketConfig = None,
    cluster_id: ClusterId = None,
    target_config: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="A properties file with this cluster's bucket, if that needs other keys."),
    ] = None,
    replication_factor: Annotated[
        int | None, typer.Option(min=1, metavar="NUMBER", help="Replicas of each partition. Default: as before.")
    ] = None,
    config: Annotated[
        list[str] | None, typer.Option("--set", metavar="NAME=VALUE", help="Give the topics another setting.")
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show the plan, and change nothing.")] = False,
    yes: Yes = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Bring topics from a bucket into this cluster, with their offsets and settings. Without a name, all topics.

    The bucket is this cluster's own, unless --bucket or --bucket-config names another. The originals and the cluster's
    existing topics are never changed. If the command is interrupted, run it again.
    """
    names, settings = _names(topics or []), parse_pairs(config, "--set")
    source, target = _buckets(
        access, named_location(bucket, bucket_option, bucket_config), named_location(None, None, target_config)
    )
    how = partial(plan_restore, cluster_id=cluster_id, replication_factor=replication_factor, settings=settings)
    plans = with_admin(access, lambda admin: how(admin, source, names, target=target))
    if not as_json:
        show_plan(plans)
    work = [each.name for each in plans if each.action in ("create", "resume")]
    if dry_run or not work:
        results = [RestoredTopic(each, error=each.reason) for each in plans]
    else:
        confirm(access, f"Restore {named('topic', work)}", "This copies their objects.", yes=yes)
        execute = partial(execute_restore, bucket=source, plans=plans, target=target)
        results = operate(access, lambda admin, report: execute(admin, report=report), "copying")
    show_restored(results, as_json=as_json)


def _names(topics: list[str]) -> dict[str, str]:
    names: dict[str, str] = {}
    for text in topics:
        old, equals, new = text.partition("=")
        if not old or (equals and not new) or old in names:
            raise UsageError(f"{text!r}: name each topic once, as TOPIC or TOPIC=NEW_NAME")
        names[old] = new
    return names


def _buckets(
    access: Access, source: BucketLocation | None, target: BucketLocation | None
) -> tuple[AsyncBucket, AsyncBucket | None]:
    """The source, and the cluster's bucket if that is another one. On the same store, the source's keys serve both."""
    if target is None:
        target = with_admin(access, cluster_location)
        if source is not None and is_same_store(source, target):
            shared = {name: value for name, value in source.options.items() if name not in ("encryption", "kms.key.id")}
            target = BucketLocation(target.url, {**shared, **target.options})
    source = source or target
    is_one = is_same_store(source, target) and source.path == target.path
    return (_opened(target), None) if is_one else (_opened(source), _opened(target))


def _opened(location: BucketLocation) -> AsyncBucket:
    return open_bucket(location.url, location.options)
