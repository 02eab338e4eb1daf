"""The fields of a KafkaMirrorLink."""

from typing import Annotated, Final, Literal

from msgspec import Meta

from barnabas.kube.entities.connections import Connection
from barnabas.kube.runtime.kinds import Column, Kind, Spec, Status


class MirrorSpec(Spec, frozen=True):
    """Copies topics of another cluster. The lists have regular expressions for whole names."""

    source: Connection
    topics: tuple[str, ...] = ()
    exclude_topics: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    acls: bool = False
    schemas: bool = False
    throttle: Annotated[int, Meta(ge=0, description="Bytes a second for each broker. 0 is no limit.")] = 0
    replication_factor: Annotated[int, Meta(ge=1, le=2**15 - 1)] | None = None
    sync_interval_seconds: Annotated[int, Meta(ge=1, le=86400)] = 5
    state: Literal["copying", "paused", "promoted", "failed-over"] = "copying"

    def __post_init__(self) -> None:
        if not (self.topics or self.schemas):
            raise ValueError("the link would copy nothing: give topics or schemas")


class MirrorStatus(Status, frozen=True):
    """The lag is in the brokers' metrics. `sourceVersion` stands for the credentials that the link has."""

    cluster: str | None = None
    state: str | None = None
    topics: int | None = None
    source_cluster_id: str | None = None
    source_version: str | None = None


MIRROR_LINK: Final = Kind(
    "KafkaMirrorLink",
    MirrorSpec,
    MirrorStatus,
    ["kml"],
    [
        Column("Source", ".spec.source.bootstrapServers"),
        Column("State", ".status.state"),
        Column("Topics", ".status.topics", "integer"),
    ],
)
