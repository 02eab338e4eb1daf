"""The names of a cluster's objects in a bucket.

    <cluster id>/<topic id>/topic
    <cluster id>/<topic id>/<partition>/head
    <cluster id>/<topic id>/<partition>/pages/<unique>
    <cluster id>/<topic id>/<partition>/segments/<unique>.log and .index

Heads and pages name objects relative to their partition's folder, so a copy of the folder is valid elsewhere.
"""

from __future__ import annotations

import re
from typing import Annotated, Final, TypeAlias

import msgspec

from barnabas.protocol.types import uuid_text

HEAD: Final = "head"
TOPIC: Final = "topic"

Unique: TypeAlias = Annotated[str, msgspec.Meta(pattern=r"\A[0-9]+-[0-9]+-[0-9a-f]+\Z")]
"""A result of `unique_name`."""
Key: TypeAlias = Annotated[str, msgspec.Meta(pattern=r"\A(pages|segments)/[0-9]+-[0-9]+-[0-9a-f]+(\.log|\.index)?\Z")]
"""The name of a segment's object or of a page, relative to the partition's folder."""


def cluster_folder(cluster_id: str) -> str:
    """The folder with a cluster's topics. Any text can be a cluster's id, so what no name may have becomes `_`."""
    return re.sub(r"\A\.|/|[^ -~]", "_", cluster_id)


def topic_folder(cluster_id: str, topic_id: bytes) -> str:
    """The folder with all objects of a topic."""
    return f"{cluster_folder(cluster_id)}/{uuid_text(topic_id)}"


def partition_folder(cluster_id: str, topic_id: bytes, partition: int) -> str:
    """The folder with a partition's head, pages and segments."""
    return f"{topic_folder(cluster_id, topic_id)}/{partition}"


def unique_name(base_offset: int, leader_epoch: int, random: bytes) -> str:
    """A name for one attempt to upload a segment or a page. It is never used again."""
    return f"{base_offset:020d}-{leader_epoch}-{random.hex()}"


def log_key(name: str) -> str:
    """The object with a segment's batches."""
    return f"segments/{name}.log"


def index_key(name: str) -> str:
    """The object with a segment's index."""
    return f"segments/{name}.index"


def page_key(name: str) -> str:
    """The object of a page."""
    return f"pages/{name}"
