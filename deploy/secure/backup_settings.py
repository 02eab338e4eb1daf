"""What `barnabas backup scheduled` needs on the hosts of an encrypted cluster: its settings, and its ACLs. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from barnabas.backup.saving.settings import DEFAULT_KEEP, KEEP, METADATA_DIR, URL
from barnabas.backup.store import as_url
from barnabas.deploy.secure.hosts import Host
from barnabas.local.services.grants import Grant
from barnabas.operations.backup_status import TOPIC
from barnabas.operations.errors import InvalidInput
from barnabas.storage.bucket.location import BucketLocation, LocationError

BACKUP_GRANTS: Final = (
    Grant("CLUSTER", "kafka-cluster", "DESCRIBE DESCRIBE_CONFIGS"),  # ACLs, the names of all topics, and quotas
    Grant("TOPIC", "*", "READ DESCRIBE_CONFIGS"),
    Grant("GROUP", "*", "DESCRIBE DESCRIBE_CONFIGS"),
    Grant("TOPIC", TOPIC, "CREATE WRITE"),
)


def check_url(url: str) -> None:
    """Raises InvalidInput, which does not quote the URL."""
    if "://" not in url and not url.startswith("/"):
        raise InvalidInput("--backup must name a bucket, as in s3://bucket/prefix, or a folder by its whole path")
    try:
        BucketLocation(as_url(url))
    except LocationError as error:
        raise InvalidInput(f"--backup {error.reason}") from None


def folder_of(url: str) -> str | None:
    """The folder to which the backup's unit must be able to write. None for a bucket."""
    location = BucketLocation(as_url(url))
    return location.path if location.scheme == "file" else None


def of_backup(url: str, host: Host, controllers: Sequence[Host], data_directory: str) -> dict[str, str] | None:
    """The settings besides those of a Kafka client, or None if this node runs no backup.

    `data_directory` is the node's `log.dirs`. Each host of a controller backs up to a bucket, so that one may fail.
    Only the first backs up to a folder, because the same path may be another folder on each host.
    """
    firsts = [*{each.name: each for each in reversed(controllers)}.values()]
    if host not in (firsts if folder_of(url) is None else controllers[:1]):
        return None
    return {URL: url, KEEP: DEFAULT_KEEP, METADATA_DIR: data_directory}
