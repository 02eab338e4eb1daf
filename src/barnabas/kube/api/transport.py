"""What the client needs from a connection to the API server. Tests put an API in memory behind it."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Literal, Protocol, TypeAlias

from barnabas.kube.api.objects import Object, ObjectType

Verb: TypeAlias = Literal["get", "list", "watch", "create", "update", "patch", "apply", "delete"]


@dataclass(frozen=True, slots=True)
class Request:
    verb: Verb
    type: ObjectType
    namespace: str | None = None
    name: str | None = None
    body: Object | None = field(default=None, repr=False)
    query: Mapping[str, str] = field(default_factory=dict)
    subresource: str | None = None

    def __str__(self) -> str:
        place = "/".join(filter(None, [self.namespace, self.name, self.subresource]))
        return f"{self.verb} {self.type.kind} {place}".strip()


@dataclass(frozen=True, slots=True)
class Response:
    code: int
    body: Object = field(repr=False)
    retry_after: float | None = None


class Transport(Protocol):
    """Both methods raise `Unreachable` if the connection fails. The caller limits their time."""

    async def send(self, request: Request) -> Response: ...

    async def stream(self, request: Request, receive: Callable[[Object], None]) -> Response:
        """Pass on each event of a watch, and return when the server ends or refuses it."""
        ...
