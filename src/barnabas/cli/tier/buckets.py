"""The options that name a bucket, and how a command finds its bucket without them."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Annotated, Final

import typer

from barnabas.cli.arguments.options import parse_pairs
from barnabas.cli.failures import CommandError, UsageError
from barnabas.client.admin import BROKER, Admin
from barnabas.client.errors import BrokerError
from barnabas.runtime.settings.settings import Settings
from barnabas.server.settings.remote_storage import PREFIX, URL, given_location
from barnabas.storage.bucket.location import OPTION_NAMES, BucketLocation, LocationError

Bucket = Annotated[str | None, typer.Option("--bucket", metavar="URL", help="The bucket, as in s3://bucket/prefix.")]
BucketOptions = Annotated[
    list[str] | None,
    typer.Option("--bucket-option", metavar="NAME=VALUE", help="Such as endpoint or region. Can be repeated."),
]
BucketConfig = Annotated[
    Path | None,
    typer.Option("--bucket-config", metavar="FILE", help="A broker's properties file, with the bucket and its keys."),
]

_OF_THE_STORE: Final = ("endpoint", "account.name")


def named_location(url: str | None, options: list[str] | None, config: Path | None) -> BucketLocation | None:
    """The bucket that the command line names, if any. A URL and options replace those of the file."""
    in_file = None if config is None else given_location(Settings.load(config, environment=os.environ))
    if config is not None and in_file is None:
        raise UsageError(f"{config} does not set {URL}")
    if url is None and in_file is not None:
        url = in_file.url
    if url is None:
        if options:
            raise UsageError("--bucket-option needs --bucket or --bucket-config")
        return None
    return _location(url, {**(in_file.options if in_file else {}), **parse_pairs(options, "--bucket-option")})


async def cluster_location(admin: Admin) -> BucketLocation:
    """The cluster's bucket, without the keys, which no broker tells."""
    broker = str(next(each.node.id for each in (await admin.describe_cluster()).brokers if not each.fenced))
    values = (await admin.describe_configs(BROKER, [broker]))[broker]
    if isinstance(values, BrokerError):
        raise values
    known = {each.name: each.value for each in values if each.value}
    if URL not in known:
        raise CommandError(f"the cluster has no bucket: broker {broker} does not set {URL}")
    return _location(known[URL], {name: known[PREFIX + name] for name in OPTION_NAMES if PREFIX + name in known})


def is_same_store(one: BucketLocation, other: BucketLocation) -> bool:
    """Whether the keys of one are meant for the same server as those of the other."""
    return one.scheme == other.scheme and all(
        one.options.get(name) == other.options.get(name) for name in _OF_THE_STORE
    )


def _location(url: str, options: dict[str, str]) -> BucketLocation:
    try:
        return BucketLocation(url, options)
    except LocationError as error:
        raise UsageError(f"the bucket's {error}") from None
