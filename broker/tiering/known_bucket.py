"""Compares a leader's bucket with what the metadata knows of it, and keeps the metadata up to date."""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.broker.partitions.used_buckets import UsedBucket
from barnabas.broker.tiering.local_retention import gives_up_remote_records, replica_of
from barnabas.metadata.uploads import NO_UPLOADS, UNKNOWN_UPLOADS, Uploaded
from barnabas.storage.remote.names import HEAD

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.metadata.image import MetadataImage
    from barnabas.storage.remote.head import Head


class WrongBucket(Exception):
    """The bucket lacks records that were uploaded, or nothing shows that it has them."""


def known_bucket(partition: Partition, image: MetadataImage) -> UsedBucket:
    """What the metadata has."""
    state = image.topics.partition(*partition.key)
    return UsedBucket() if state is None else UsedBucket(state.bucket, Uploaded(*state.uploaded))


def check_head(remote: RemoteLog, head: Head, known: UsedBucket) -> None:
    """Raises WrongBucket if the head is missing, or if neither it nor the log has the last uploaded record."""
    partition, url, uploaded = remote.partition, remote.bucket.url, known.uploaded
    is_missing = not head.sequence or (known.url != url and uploaded.end > 0 and _is_unused(head))
    if known.url and is_missing and (partition.awaits_bucket or known.url != url):
        raise WrongBucket(
            f"the partition has records in {known.url}, but {url} has no {remote.name_of(HEAD)}: bring back the objects"
            " or the earlier URL, or give the records up by turning the topic's tiering off"
        )
    if partition.awaits_bucket and _is_outdated(head, uploaded) and lacks_uploaded(partition, uploaded):
        raise WrongBucket(
            f"the offsets before {uploaded.end} were uploaded to {known.url}, but {url} has an outdated copy that ends"
            f" at {head.log.end}: bring back the newer objects, or restore the topic from the copy under another name"
        )


def lacks_uploaded(partition: Partition, uploaded: Uploaded) -> bool:
    """Whether the log is behind the last uploaded record."""
    if partition.log.log_start_offset >= uploaded.end:
        return False
    replica = replica_of(partition)
    return replica.end < uploaded.end or replica.last_epoch < uploaded.last_epoch


def is_all_reported(partition: Partition, image: MetadataImage) -> bool:
    """False if an earlier release may have uploaded without telling the controller."""
    return image.features.records_uploads and known_bucket(partition, image).uploaded != UNKNOWN_UPLOADS


def _is_unused(head: Head) -> bool:
    return not (head.log.end or head.announced)


def bucket_to_report(remote: RemoteLog, known: UsedBucket) -> UsedBucket:
    """What the metadata should have, according to the partition's leader."""
    partition, head, log = remote.partition, remote.head, remote.partition.log
    if gives_up_remote_records(log.config):
        return UsedBucket()
    if head is None or not head.sequence or (_is_unused(head) and not known.url):
        has_none = (head is not None or not log.log_end_offset) and not (partition.awaits_bucket or log.has_remote_part)
        return UsedBucket() if has_none and not known.url else known
    is_fitted = head.leader_epoch == partition.leader_epoch and head.log.end >= log.local_start_offset
    if known.url and (partition.awaits_bucket or not is_fitted):
        return known  # another bucket counts only once its head has been fitted to a whole log
    uploaded = _uploaded(head)
    is_news = uploaded[1:] != known.uploaded[1:] or known.uploaded in (NO_UPLOADS, UNKNOWN_UPLOADS)
    return UsedBucket(
        remote.bucket.url, uploaded if is_news and not _is_outdated(head, known.uploaded) else known.uploaded
    )


def _uploaded(head: Head) -> Uploaded:
    return Uploaded(head.sequence, head.log.epochs[-1][0] if head.log.epochs else -1, head.log.end)


def _is_outdated(head: Head, uploaded: Uploaded) -> bool:
    """A copy counts its heads anew from where it was made, so a head that has the last record is never outdated."""
    has_last = head.log.start >= uploaded.end or (
        head.log.end >= uploaded.end and _uploaded(head).last_epoch >= uploaded.last_epoch
    )
    return not has_last and (head.sequence < uploaded.sequence or head.leader_epoch < uploaded.last_epoch)
