"""The fields of a KafkaConnect and of a KafkaConnector."""

from typing import Annotated, Any, Final, Literal

from msgspec import Meta, field

from barnabas.kube.cluster.spec import Count, Unused
from barnabas.kube.cluster.template import ContainerTemplate, WorkloadTemplate
from barnabas.kube.entities.connections import Connection
from barnabas.kube.entities.settings import Config
from barnabas.kube.runtime.kinds import Column, Kind, Spec, Status


class ConnectTemplate(WorkloadTemplate, frozen=True):
    """Additions to the workers' objects."""

    connect_container: ContainerTemplate = field(default_factory=ContainerTemplate)


class ConnectSpec(Connection, frozen=True):
    """A group of Connect workers, for any Kafka cluster."""

    replicas: Count = 3
    api_tls: bool | None = None
    group_id: str | None = None
    config_storage_topic: str | None = None
    offset_storage_topic: str | None = None
    status_storage_topic: str | None = None
    config: Config = field(default_factory=dict)
    image: str | None = None
    resources: dict[str, Any] = field(default_factory=dict)
    template: ConnectTemplate = field(default_factory=ConnectTemplate)
    version: str | None = None
    jvm_options: Unused | None = None
    jmx_options: Unused | None = None
    metrics_config: Unused | None = None
    logging: Unused | None = None


class ConnectStatus(Status, frozen=True):
    url: str | None = None
    replicas: int | None = None
    label_selector: str | None = None


class AutoRestart(Spec, frozen=True):
    """Restarts what has failed, after pauses that grow to an hour."""

    enabled: bool = True
    max_restarts: Annotated[int, Meta(ge=0)] | None = None


class ConnectorSpec(Spec, frozen=True):
    """A connector. The label barnabas.io/cluster names a KafkaConnect in the same namespace."""

    connector_class: str = field(name="class")
    tasks_max: Annotated[int, Meta(ge=1)] | None = None
    config: Config = field(default_factory=dict)
    state: Literal["running", "paused", "stopped"] | None = None
    pause: Annotated[bool, Meta(description="The older form of state: paused.")] = False
    auto_restart: AutoRestart | None = None

    def __post_init__(self) -> None:
        if self.pause and self.state not in (None, "paused"):
            raise ValueError(f"pause: true contradicts state: {self.state}")

    @property
    def wanted_state(self) -> str:
        return self.state or ("paused" if self.pause else "running")


class Restarts(Status, frozen=True):
    count: int
    last_restart_timestamp: str


class ConnectorStatus(Status, frozen=True):
    """`appliedGeneration` is the last one whose settings the workers got."""

    cluster: str | None = None
    applied_generation: int | None = None
    connector_status: dict[str, Any] | None = None
    auto_restart: Restarts | None = None


CONNECT: Final = Kind(
    "KafkaConnect",
    ConnectSpec,
    ConnectStatus,
    ["kc"],
    [Column("Replicas", ".status.replicas", "integer")],
    scalable=True,
)
CONNECTOR: Final = Kind(
    "KafkaConnector",
    ConnectorSpec,
    ConnectorStatus,
    ["kctr"],
    [
        Column("Cluster", ".status.cluster"),
        Column("Class", ".spec.class"),
        Column("State", ".status.connectorStatus.connector.state"),
    ],
)
