"""The connectors and persistent queries that run with a user's permissions, and so stop when that user is removed."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final, Protocol

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.operations.access.users import is_super_user

_CONNECTOR_OWNER: Final = "barnabas.connect.owner"


class Worker(Protocol):
    async def ask(self, method: str, *path: str, body: object = None) -> Any: ...

    async def connectors(self) -> Any: ...


class SqlServer(Protocol):
    async def execute(self, text: str) -> list[dict[str, Any]]: ...


@dataclass(frozen=True, slots=True)
class OwnedJob:
    """`give_to` takes a user's name, or None for the service's own permissions. It raises ClientError."""

    kind: str
    name: str
    give_to: Callable[[str | None], Awaitable[object]] = field(compare=False, repr=False)

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


async def connectors_of(user: str, worker: Worker) -> list[OwnedJob]:
    async def give(name: str, owner: str | None) -> object:
        change = {_CONNECTOR_OWNER: "worker" if owner is None else f"User:{owner}"}
        return await worker.ask("PATCH", "connectors", name, "config", body=change)

    found = await worker.connectors()
    return [
        OwnedJob("connector", name, partial(give, name))
        for name in sorted(found)
        if (found[name].get("status") or {}).get("owner") == user
    ]


async def queries_of(user: str, server: SqlServer) -> list[OwnedJob]:
    async def give(id: str, owner: str | None) -> object:
        text = "server" if owner is None else f"User:{owner}"
        return await server.execute(f"ALTER QUERY {_quoted(id, '`')} OWNER TO {_quoted(text, chr(39))};")

    responses = await server.execute("SHOW QUERIES;")
    ids = [query["id"] for response in responses for query in response["queries"] if query.get("owner") == user]
    return [OwnedJob("query", id, partial(give, id)) for id in sorted(ids)]


async def hand_over(admin: Admin, jobs: Sequence[OwnedJob], new_owner: str) -> None:
    """A super user has no ACLs that a service could follow, so the jobs get their service's own permissions."""
    owner = None if await is_super_user(admin, new_owner) else new_owner
    for number, job in enumerate(jobs):
        try:
            await job.give_to(owner)
        except ClientError as error:
            moved = f"{new_owner} now owns the {', the '.join(map(str, jobs[:number]))}. But " if number else ""
            raise ClientError(f"{moved}the {job} cannot go to {new_owner}, so the user stays: {error}") from None


def _quoted(text: str, mark: str) -> str:
    return mark + text.replace(mark, mark * 2) + mark
