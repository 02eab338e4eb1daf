"""The fields of a KafkaTopic."""

from typing import Annotated, Final, Literal

from msgspec import Meta, field

from barnabas.kube.entities.settings import Config
from barnabas.kube.runtime.kinds import Column, Kind, Spec, Status


class TopicSpec(Spec, frozen=True):
    """A topic. Its records outlive this resource, unless `deletionPolicy` is Delete."""

    topic_name: Annotated[str, Meta(pattern=r"^[a-zA-Z0-9._-]{1,249}$")] | None = None
    partitions: Annotated[int, Meta(ge=1, le=2**31 - 1)] | None = None
    replicas: Annotated[int, Meta(ge=1, le=2**15 - 1)] | None = None
    config: Config = field(default_factory=dict)
    deletion_policy: Literal["Retain", "Delete"] = "Retain"


class TopicStatus(Status, frozen=True):
    """The topic that this resource owns."""

    cluster: str | None = None
    topic_name: str | None = None
    topic_id: str | None = None


TOPIC: Final = Kind(
    "KafkaTopic",
    TopicSpec,
    TopicStatus,
    ["kt"],
    [
        Column("Cluster", ".status.cluster"),
        Column("Partitions", ".spec.partitions", "integer"),
        Column("Replicas", ".spec.replicas", "integer"),
    ],
)
