"""Chooses the store for a URL."""

from __future__ import annotations

from barnabas.storage.bucket.bucket import Bucket
from barnabas.storage.bucket.folder import FolderBucket
from barnabas.storage.bucket.location import BucketLocation


def open_bucket(location: BucketLocation) -> Bucket:
    """The bucket at this location. Opening it sends no request. Raises `LocationError`."""
    if location.scheme == "file":
        return FolderBucket(location.path)
    location.check_installed()
    from barnabas.storage.bucket.cloud import CloudBucket  # noqa: PLC0415 - needs the extra `tiered`

    return CloudBucket(location)
