"""The interface of a kind's reconciler, and the context that the runtime gives it."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Any, ClassVar, Generic, Protocol, TypeVar

from barnabas.kube.api.client import Client
from barnabas.kube.api.objects import Key, Object, ObjectType, cluster_of, key_of
from barnabas.kube.runtime.kinds import Kind, Outcome, Refused, Resource, SpecT, StatusT

T = TypeVar("T")


class Context(Protocol):
    api: Client
    image: str
    """The image of pods whose resource names none."""
    namespace: str
    """The operator's own namespace."""
    dns_domain: str
    """That of the Kubernetes cluster, such as `cluster.local`."""

    def now(self) -> float:
        """Seconds since 1970."""
        ...

    def get(self, kind: Kind[SpecT, StatusT], namespace: str, name: str) -> Resource[SpecT, StatusT] | None:
        """A resource from the cache, which may lag. Raises `Refused` if it is not valid."""
        ...

    def cached(self, kind: Kind[Any, Any], namespace: str | None = None) -> list[Object]:
        """All resources of a kind in the cache, valid or not. Do not change them."""
        ...

    def indexed(self, kind: Kind[Any, Any], index: Callable[[Object], object], value: object) -> list[Object]:
        """The cached resources for which `index` returns `value`, without a scan. Always pass the same function."""
        ...

    def wake(self, kind: Kind[Any, Any], key: Key) -> None:
        """Have a resource reconciled soon."""
        ...

    async def save_status(self, resource: Resource[SpecT, StatusT], status: StatusT) -> Resource[SpecT, StatusT]:
        """Write a status now if it differs, to record a decision before acting on it. May raise `Conflict`."""
        ...

    async def event(self, resource: Resource[Any, Any], reason: str, message: str, *, warning: bool = False) -> None:
        """Report an action. A repeat of the resource's last event is dropped, and a failure is only logged."""
        ...

    async def shared(self, open: Callable[["Context"], AbstractAsyncContextManager[T]]) -> T:
        """What `open` yields, such as a pool of clients. It is entered once, and stays open for all kinds."""
        ...


@dataclass(frozen=True, slots=True)
class Watch:
    """When an object of this type changes, `wakes` names the resources to reconcile.

    It gets the object before and after the change. Of the built-in types, the operator watches only the objects with
    its label, and `wakes` gets only their metadata.
    """

    type: ObjectType
    wakes: Callable[[Context, Object], Iterable[Key]]


def by_cluster_label(context: Context, item: Object) -> list[Key]:
    return [Key(key_of(item).namespace, name)] if (name := cluster_of(item)) else []


def by_owner(context: Context, item: Object) -> list[Key]:
    return [Key(key_of(item).namespace, owner["name"]) for owner in item["metadata"].get("ownerReferences") or ()]


APPLY = ("get", "create", "patch")
"""The verbs that `Client.apply` needs."""


class Reconciler(ABC, Generic[SpecT, StatusT]):
    """Keeps the resources of one kind. Several are reconciled at once, but each by one task at a time.

    An exception makes only its resource not ready, and that resource is tried again after a growing pause.
    """

    kind: ClassVar[Kind[Any, Any]]
    watches: ClassVar[Sequence[Watch]] = ()
    permissions: ClassVar[Mapping[ObjectType, Sequence[str]]] = {}
    """The verbs that it uses. Those for `watches`, for events and for reading the operator's kinds are implied."""
    interval: ClassVar[float] = 120
    """Seconds between two reconciliations of a resource that does not change."""
    time_limit: ClassVar[float] = 120
    """Seconds after which one call is cancelled."""
    cleanup_spec: ClassVar[Object | None] = None
    """If `clean_up` needs only the status: any valid spec. It gets this one, so a mistake cannot stop the cleanup."""

    def __init__(self, context: Context) -> None:
        self.context = context

    @abstractmethod
    async def reconcile(self, resource: Resource[SpecT, StatusT]) -> Outcome[StatusT]:
        """Take one step towards the spec."""

    async def reconcile_invalid(self, item: Object, refusal: Refused) -> Outcome[StatusT]:
        """Takes the place of `reconcile` for a resource that the schema admits, but that cannot be parsed."""
        raise refusal

    def needs_cleanup(self, resource: Resource[SpecT, StatusT]) -> bool:
        """Whether the resource gets a finalizer, before it is reconciled."""
        return False

    async def clean_up(self, resource: Resource[SpecT, StatusT]) -> None:
        """Undo a deleted resource that needs it. If this raises for ten minutes, the resource goes all the same."""
        raise NotImplementedError


def watched_types(reconcilers: Sequence[type[Reconciler[Any, Any]]]) -> list[ObjectType]:
    kinds = [each.kind.type for each in reconcilers]
    return list(dict.fromkeys([*kinds, *(watch.type for each in reconcilers for watch in each.watches)]))
