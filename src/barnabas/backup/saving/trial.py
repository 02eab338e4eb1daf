"""Tries the bucket of a scheduled backup when it is installed, so that a wrong key does not wait for the first run."""

from __future__ import annotations

from barnabas.backup.saving.settings import BackupSettings
from barnabas.backup.store import open_store
from barnabas.operations.tier.access import BucketFailed
from barnabas.storage.bucket.errors import BucketError, Unavailable


async def try_bucket(settings: BackupSettings) -> str | None:
    """Lists the bucket, and writes and deletes one small object. Raises OperationError if the bucket refuses.

    Returns a warning if it does not respond, because a store that is down must not hold up a cluster's installation.
    """
    bucket = open_store(settings.url, settings.bucket_options).bucket
    try:
        await bucket.objects("", limit=1)
        await bucket.check_writes()
    except Unavailable as error:
        return f"the backup's bucket does not work now, and no backup is saved until it does: {error}"
    except BucketError as error:
        raise BucketFailed(
            f"the backup cannot use its bucket: {error}. Its keys belong in backup.env, in the host's folder"
        ) from None
    return None
