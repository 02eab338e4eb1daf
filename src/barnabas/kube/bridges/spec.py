"""The fields of a KafkaBridge."""

from typing import Annotated, Any, Final, Literal

from msgspec import Meta, field

from barnabas.kube.cluster.names import HTTP_PORT
from barnabas.kube.cluster.spec import Count, Unused
from barnabas.kube.cluster.template import ContainerTemplate, WorkloadTemplate
from barnabas.kube.entities.connections import Connection
from barnabas.kube.entities.settings import Config
from barnabas.kube.runtime.kinds import Column, Kind, Spec, Status


class BridgeTemplate(WorkloadTemplate, frozen=True):
    """Additions to the bridge's objects."""

    bridge_container: ContainerTemplate = field(default_factory=ContainerTemplate)


class Cors(Spec, frozen=True):
    """The web pages that may call the bridge. Origins are exact, and not patterns."""

    allowed_origins: Annotated[list[str], Meta(min_length=1)]
    allowed_methods: Annotated[list[str], Meta(min_length=1)] | None = None


class Http(Spec, frozen=True):
    """The bridge's listener."""

    port: Annotated[int, Meta(ge=1024, le=65535)] = 8080
    cors: Cors | None = None

    def __post_init__(self) -> None:
        if self.port == HTTP_PORT:
            raise ValueError(f"the port {HTTP_PORT} is for health and metrics")


class Producer(Spec, frozen=True):
    """Whether callers may write, and the settings of their producers."""

    enabled: bool = True
    config: Config = field(default_factory=dict)


class Consumer(Spec, frozen=True):
    """Whether callers may read, and the settings of their consumers."""

    enabled: bool = True
    timeout_seconds: Annotated[int, Meta(ge=-1)] | None = None
    config: Config = field(default_factory=dict)


class CallerAuthentication(Spec, frozen=True):
    """Each caller sends its Kafka password, and acts as that user. The type is that of the Kafka listener."""

    type: Literal["scram-sha-512", "scram-sha-256", "plain"]


class BridgeSpec(Connection, frozen=True):
    """An HTTP bridge, for any Kafka cluster."""

    replicas: Count = 1
    caller_authentication: CallerAuthentication | None = None
    allow_anonymous: Annotated[bool, Meta(description="Let everybody act as the user in `authentication`.")] = False
    api_tls: bool | None = None
    http: Http = field(default_factory=Http)
    producer: Producer = field(default_factory=Producer)
    consumer: Consumer = field(default_factory=Consumer)
    config: Config = field(default_factory=dict)
    image: str | None = None
    resources: dict[str, Any] = field(default_factory=dict)
    template: BridgeTemplate = field(default_factory=BridgeTemplate)
    admin_client: Unused | None = None
    enable_metrics: bool | None = None
    jvm_options: Unused | None = None
    metrics_config: Unused | None = None
    logging: Unused | None = None

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.allow_anonymous == (self.caller_authentication is not None):
            raise ValueError(
                "give either callerAuthentication, so that each caller acts as its own Kafka user, or "
                "allowAnonymous: true, which lets everybody in as Strimzi does"
            )
        if self.caller_authentication and self.authentication:
            raise ValueError("with callerAuthentication the bridge has no user of its own: remove authentication")

    @property
    def encrypts(self) -> bool:
        """By default, only passwords make the listener use TLS."""
        return not self.allow_anonymous if self.api_tls is None else self.api_tls


class BridgeStatus(Status, frozen=True):
    url: str | None = None
    replicas: int | None = None
    label_selector: str | None = None


BRIDGE: Final = Kind(
    "KafkaBridge",
    BridgeSpec,
    BridgeStatus,
    ["kb"],
    [Column("Replicas", ".status.replicas", "integer"), Column("URL", ".status.url")],
    scalable=True,
)
