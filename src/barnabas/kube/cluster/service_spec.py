"""The fields `schemaRegistry`, `sql` and `console` of a Kafka resource."""

from typing import Annotated, Any

from msgspec import Meta, field

from barnabas.kube.cluster.template import ContainerTemplate, WorkloadTemplate
from barnabas.kube.runtime.kinds import Spec


class ServiceTemplate(WorkloadTemplate, frozen=True):
    """Additions to the service's objects."""

    container: ContainerTemplate | None = None


class Service(Spec, frozen=True):
    """A service beside the cluster."""

    replicas: Annotated[int, Meta(ge=0)] = 1
    image: str | None = None
    listener: Annotated[str, Meta(description="The listener through which it reaches Kafka.")] | None = None
    config: dict[str, str | int | float | bool] = field(default_factory=dict)
    resources: dict[str, Any] = field(default_factory=dict)
    template: ServiceTemplate = field(default_factory=ServiceTemplate)
    allow_anonymous: Annotated[bool, Meta(description="Let everybody in without authentication.")] = False


class SchemaRegistry(Service, frozen=True):
    """A schema registry."""

    users_secret: Annotated[str, Meta(description="A Secret with the files `users` and `permissions`.")] | None = None


class Sql(Service, frozen=True):
    """SQL servers."""


class Console(Service, frozen=True):
    """The web console. It keeps sessions in memory, so it has at most one pod."""

    replicas: Annotated[int, Meta(ge=0, le=1)] = 1
