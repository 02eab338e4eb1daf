"""The fields of a KafkaUser."""

from typing import Annotated, Final, Literal, TypeAlias

from msgspec import Meta, field

from barnabas.kube.entities.connections import SecretName
from barnabas.kube.runtime.kinds import Column, Kind, Spec, Status

Operation: TypeAlias = Literal[
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "ClusterAction",
    "AlterConfigs",
    "DescribeConfigs",
    "IdempotentWrite",
    "All",
]
Text: TypeAlias = Annotated[str, Meta(min_length=1, max_length=1024)]


class SecretKey(Spec, frozen=True):
    """An entry of a Secret in the user's namespace."""

    name: SecretName
    key: str


class PasswordSource(Spec, frozen=True):
    secret_key_ref: SecretKey


class Password(Spec, frozen=True):
    """Your own password, instead of a random one."""

    value_from: PasswordSource


class Authentication(Spec, frozen=True):
    """How the user logs in. With tls-external, you issue the certificate."""

    type: Literal["scram-sha-512", "tls", "tls-external"]
    password: Password | None = None

    def __post_init__(self) -> None:
        if self.password and self.type != "scram-sha-512":
            raise ValueError(f"the type {self.type} has no password")


class RuleResource(Spec, frozen=True):
    """The literal name `*` stands for all of a type."""

    type: Literal["topic", "group", "cluster", "transactionalId"]
    name: Text | None = None
    pattern_type: Literal["literal", "prefix"] = "literal"

    def __post_init__(self) -> None:
        if self.type == "cluster" and (self.name not in (None, "kafka-cluster") or self.pattern_type == "prefix"):
            raise ValueError("the cluster has no name and no prefix")
        if self.type != "cluster" and self.name is None:
            raise ValueError(f"a {self.type} needs a name")


class Rule(Spec, frozen=True):
    """One ACL for each operation."""

    resource: RuleResource
    operations: tuple[Operation, ...] = ()
    operation: Operation | None = None
    type: Literal["allow", "deny"] = "allow"
    host: Text = "*"

    def __post_init__(self) -> None:
        if bool(self.operations) == bool(self.operation):
            raise ValueError("give either operations or operation")


class Authorization(Spec, frozen=True):
    """All ACLs of the user."""

    type: Literal["simple"]
    acls: tuple[Rule, ...] = ()


class Quotas(Spec, frozen=True):
    """The user's limits on each broker."""

    producer_byte_rate: Annotated[int, Meta(ge=1)] | None = None
    consumer_byte_rate: Annotated[int, Meta(ge=1)] | None = None
    request_percentage: Annotated[int, Meta(ge=1)] | None = None
    controller_mutation_rate: Annotated[float, Meta(gt=0)] | None = None


class SecretMetadata(Spec, frozen=True):
    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)


class SecretTemplate(Spec, frozen=True):
    metadata: SecretMetadata = field(default_factory=SecretMetadata)


class UserTemplate(Spec, frozen=True):
    """Labels and annotations for the user's Secret."""

    secret: SecretTemplate = field(default_factory=SecretTemplate)


class UserSpec(Spec, frozen=True):
    """A user with its ACLs and quotas. Its credentials go into a Secret of the same name."""

    authentication: Authentication | None = None
    authorization: Authorization | None = None
    quotas: Quotas = field(default_factory=Quotas)
    template: UserTemplate = field(default_factory=UserTemplate)

    @property
    def login(self) -> str | None:
        return self.authentication.type if self.authentication else None


class UserStatus(Status, frozen=True):
    """`secretVersion` is the version of the Secret whose password Kafka has."""

    cluster: str | None = None
    username: str | None = None
    secret: str | None = None
    secret_version: str | None = None


USER: Final = Kind(
    "KafkaUser",
    UserSpec,
    UserStatus,
    ["ku"],
    [
        Column("Cluster", ".status.cluster"),
        Column("Authentication", ".spec.authentication.type"),
        Column("Authorization", ".spec.authorization.type"),
    ],
)
