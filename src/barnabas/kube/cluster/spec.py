"""The kinds Kafka and KafkaNodePool. Rules that span several fields are in `checks.py`."""

from typing import Annotated, Any, Final, Literal, TypeAlias

from msgspec import Meta, field

from barnabas.kube.certificates.spec import CertificateAuthority, ListenerCertificate
from barnabas.kube.cluster.service_spec import Console, SchemaRegistry, Sql
from barnabas.kube.cluster.template import (
    BudgetTemplate,
    ContainerTemplate,
    Metadata,
    ObjectTemplate,
    PodTemplate,
    check_account,
)
from barnabas.kube.runtime.kinds import Column, Kind, Resource, Spec, Status

Role: TypeAlias = Literal["broker", "controller"]
Count: TypeAlias = Annotated[int, Meta(ge=0, le=1000)]
Natural: TypeAlias = Annotated[int, Meta(ge=0)]
Port: TypeAlias = Annotated[int, Meta(ge=1, le=65535)]
Size: TypeAlias = Annotated[str, Meta(pattern=r"^[0-9]{1,18}(\.[0-9]{1,9})?([KMGTPE]i|[kMGTPE])?$")]
Host: TypeAlias = Annotated[str, Meta(pattern=r"^[A-Za-z0-9.:-]{1,253}$")]
HostTemplate: TypeAlias = Annotated[str, Meta(pattern=r"^([A-Za-z0-9.-]|\{nodeId\}|\{nodePodName\})+$")]
Unused: TypeAlias = Annotated[dict[str, Any], Meta(description="Has no effect, and causes a warning.")]


class Disk(Spec, frozen=True):
    id: Count | None = None
    size: Size | None = None
    size_limit: Size | None = None
    storage_class: str | None = field(default=None, name="class")
    selector: dict[str, str] | None = None
    delete_claim: bool = False
    kraft_metadata: Literal["shared"] | None = None


class Volume(Disk, frozen=True):
    """A volume of each node. It can grow, and it outlives the node unless deleteClaim is true."""

    type: Literal["persistent-claim", "ephemeral"] = "persistent-claim"


class Storage(Disk, frozen=True):
    """One volume for each node, or several with the type jbod."""

    type: Literal["persistent-claim", "ephemeral", "jbod"] = "persistent-claim"
    volumes: list[Volume] = field(default_factory=list)


class Authentication(Spec, frozen=True):
    """How clients log in. The type custom takes the listener's settings, without their prefix."""

    type: Literal["tls", "scram-sha-512", "custom"]
    sasl: bool = False
    listener_config: dict[str, Any] = field(default_factory=dict)


class Door(Metadata, frozen=True):
    host: Host | None = None
    node_port: Port | None = None
    load_balancer_ip: str | None = field(default=None, name="loadBalancerIP")


class BootstrapDoor(Door, frozen=True):
    """The Service or Ingress at which clients begin."""

    alternative_names: list[Host] = field(default_factory=list)


class BrokerDoor(Door, frozen=True, kw_only=True):
    """One broker's Service or Ingress, and the address that the broker tells clients."""

    broker: Natural
    advertised_host: Host | None = None
    advertised_port: Port | None = None


class ListenerConfiguration(Spec, frozen=True):
    """A listener's addresses, certificate and limits."""

    broker_cert_chain_and_key: ListenerCertificate | None = None
    bootstrap: BootstrapDoor = field(default_factory=BootstrapDoor)
    brokers: list[BrokerDoor] = field(default_factory=list)
    host_template: HostTemplate | None = None
    advertised_host_template: HostTemplate | None = None
    controller_class: str | None = field(default=None, name="class")
    external_traffic_policy: Literal["Local", "Cluster"] | None = None
    load_balancer_source_ranges: list[str] | None = None
    allocate_load_balancer_node_ports: bool | None = None
    per_broker_labels_template: dict[str, str] = field(default_factory=dict)
    per_broker_annotations_template: dict[str, str] = field(default_factory=dict)
    preferred_node_port_address_type: (
        Literal["ExternalDNS", "ExternalIP", "InternalDNS", "InternalIP", "Hostname"] | None
    ) = None
    use_service_dns_domain: bool = False
    max_connections: Natural | None = None
    max_connection_creation_rate: Natural | None = None


class Listener(Spec, frozen=True):
    """A port for clients."""

    name: Annotated[str, Meta(pattern="^[a-z0-9]{1,11}$")]
    port: Annotated[int, Meta(ge=9092, le=65535)]
    type: Literal["internal", "cluster-ip", "nodeport", "loadbalancer", "ingress"]
    tls: bool
    authentication: Authentication | None = None
    configuration: ListenerConfiguration = field(default_factory=ListenerConfiguration)
    network_policy_peers: list[dict[str, Any]] = field(default_factory=list)


class Authorization(Spec, frozen=True):
    """With this, users may do only what their ACLs allow."""

    type: Literal["simple"]
    super_users: list[Annotated[str, Meta(pattern="^[^;]+$")]] = field(default_factory=list)


class Rack(Spec, frozen=True):
    """Where a broker finds its rack: in a label of its Kubernetes node, or in a variable of its container."""

    type: Literal["topology-label", "environment-variable"] | None = None
    topology_key: Annotated[str, Meta(min_length=1)] | None = None
    env_var_name: Annotated[str, Meta(pattern=r"^[A-Za-z_][A-Za-z0-9_.-]*$")] | None = None

    def __post_init__(self) -> None:
        if self.type == "environment-variable":
            if self.topology_key or not self.env_var_name:
                raise ValueError("the type environment-variable needs envVarName, and no topologyKey")
        elif self.env_var_name or not self.topology_key:
            raise ValueError("the type topology-label needs topologyKey, and no envVarName")


class Probe(Spec, frozen=True):
    """The timing of a health check."""

    initial_delay_seconds: Natural | None = None
    timeout_seconds: Natural | None = None
    period_seconds: Natural | None = None
    success_threshold: Natural | None = None
    failure_threshold: Natural | None = None


class PoolTemplate(Spec, frozen=True):
    """Additions to the objects of each node. A pool's entry replaces the cluster's."""

    pod: PodTemplate | None = None
    kafka_container: ContainerTemplate | None = None
    persistent_volume_claim: ObjectTemplate | None = None
    per_pod_service: ObjectTemplate | None = None


class ClusterTemplate(PoolTemplate, frozen=True):
    """Additions to the cluster's objects."""

    bootstrap_service: ObjectTemplate | None = None
    brokers_service: ObjectTemplate | None = None
    external_bootstrap_service: ObjectTemplate | None = None
    pod_disruption_budget: BudgetTemplate = field(default_factory=BudgetTemplate)
    service_account: ObjectTemplate | None = None

    def __post_init__(self) -> None:
        check_account(self.service_account, self.pod)


class Nodes(Spec, frozen=True):
    """What all nodes share. replicas and storage make a pool called kafka, whose nodes have both roles."""

    listeners: Annotated[list[Listener], Meta(min_length=1)]
    replicas: Count | None = None
    storage: Storage | None = None
    image: str | None = None
    config: dict[str, Any] = field(default_factory=dict)
    authorization: Authorization | None = None
    rack: Rack | None = None
    resources: dict[str, Any] | None = None
    metadata_version: str | None = None
    features: dict[str, Count] = field(default_factory=dict)
    allow_downtime: Annotated[bool, Meta(description="Roll even if a topic has no replica to spare.")] = False
    move_throttle: Annotated[Size, Meta(description="Bytes a second for each broker, while scaling.")] | None = None
    dns_cache_seconds: Annotated[
        Natural, Meta(description="How long a new pod's name may lead to its old address.")
    ] = 30
    liveness_probe: Probe = field(default_factory=Probe)
    readiness_probe: Probe = field(default_factory=Probe)
    template: ClusterTemplate = field(default_factory=ClusterTemplate)
    version: str | None = None
    jvm_options: Unused | None = None
    jmx_options: Unused | None = None
    metrics_config: Unused | None = None
    logging: Unused | None = None

    @property
    def rack_label(self) -> str | None:
        return self.rack.topology_key if self.rack else None

    @property
    def rack_variable(self) -> str | None:
        return self.rack.env_var_name if self.rack else None


class KafkaSpec(Spec, frozen=True):
    """A cluster of Barnabas."""

    kafka: Nodes
    allowed_namespaces: Annotated[
        list[str], Meta(description="Other namespaces whose resources may use the cluster. * matches any text.")
    ] = field(default_factory=list)
    namespace_prefixes: Annotated[
        dict[str, Annotated[list[Annotated[str, Meta(pattern=r"^[^*]+$")]], Meta(min_length=1)]],
        Meta(description="How the names of an allowed namespace's topics, groups and users must begin."),
    ] = field(default_factory=dict)
    cluster_ca: CertificateAuthority = field(default_factory=CertificateAuthority)
    clients_ca: CertificateAuthority = field(default_factory=CertificateAuthority)
    schema_registry: SchemaRegistry | None = None
    sql: Sql | None = None
    console: Console | None = None
    zookeeper: Unused | None = None
    entity_operator: Unused | None = None
    cruise_control: Unused | None = None
    kafka_exporter: Unused | None = None


class PoolSpec(Spec, frozen=True):
    """Nodes with the same roles and storage. The label barnabas.io/cluster names their cluster."""

    replicas: Count
    roles: Annotated[list[Role], Meta(min_length=1)]
    storage: Storage
    resources: dict[str, Any] | None = None
    template: PoolTemplate = field(default_factory=PoolTemplate)
    jvm_options: Unused | None = None


def own_pool(nodes: Nodes) -> PoolSpec | None:
    if nodes.replicas is None or nodes.storage is None:
        return None
    return PoolSpec(nodes.replicas, ["broker", "controller"], nodes.storage)


class Address(Status, frozen=True):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class ListenerStatus(Status, frozen=True):
    name: str
    bootstrap_servers: str = ""
    addresses: list[Address] = field(default_factory=list)


class SeenPool(Status, frozen=True):
    name: str
    observed_generation: int


class KafkaStatus(Status, frozen=True):
    cluster_id: str | None = None
    listeners: list[ListenerStatus] = field(default_factory=list)
    kafka_node_pools: list[SeenPool] = field(default_factory=list)
    brokers: str | None = None
    controllers: str | None = None
    voters: list[int] = field(default_factory=list)
    features: dict[str, int] = field(default_factory=dict)
    blocking_partition: str | None = None


class PoolStatus(Status, frozen=True):
    cluster_id: str | None = None
    node_ids: list[int] = field(default_factory=list)
    roles: list[str] = field(default_factory=list)
    replicas: int | None = None
    label_selector: str | None = None


Kafka: TypeAlias = Resource[KafkaSpec, KafkaStatus]

KAFKA: Final = Kind(
    "Kafka",
    KafkaSpec,
    KafkaStatus,
    short_names=("k",),
    columns=(Column("Brokers", ".status.brokers"), Column("Controllers", ".status.controllers")),
)
NODE_POOL: Final = Kind(
    "KafkaNodePool",
    PoolSpec,
    PoolStatus,
    short_names=("knp",),
    columns=(
        Column("Replicas", ".spec.replicas", "integer"),
        Column("Roles", ".spec.roles"),
        Column("Nodes", ".status.nodeIds"),
    ),
    scalable=True,
)
