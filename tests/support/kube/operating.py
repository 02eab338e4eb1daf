"""Runs reconcilers in the test's process, with only the permissions that the manifests give them."""

from contextlib import asynccontextmanager

from barnabas.client.background import Background
from barnabas.kube.api.client import Client
from barnabas.kube.api.objects import OPERATOR
from barnabas.kube.manifests.permissions import grants
from barnabas.kube.runtime.manager import Manager


class Forbidden(BaseException):
    """Ends the test. The operator would put an ordinary exception into a status."""


class _Guarded:
    def __init__(self, api, reconcilers):
        self._api = api
        self._allowed = {(type.plural, verb) for type, verbs in grants(reconcilers).items() for verb in verbs}
        self.stream = api.stream

    async def send(self, request):
        plural = "/".join(filter(None, [request.type.plural, request.subresource]))
        for verb in ("create", "patch") if request.verb == "apply" else (request.verb,):
            if (plural, verb) not in self._allowed:
                raise Forbidden(f"no reconciler declares the permission to {verb} {plural}")
        return await self._api.send(request)


@asynccontextmanager
async def operating(api, reconcilers, **options):
    """Yields the `Context`. Its clock is that of the `MemoryApi`, unless `clock` is given."""
    options = {
        "image": "barnabas:test",
        "namespace": OPERATOR,
        "dns_domain": "cluster.local",
        "clock": api.now,
    } | options
    manager = Manager(Client(_Guarded(api, reconcilers)), reconcilers, **options)
    async with Background() as nursery:
        await nursery.start(manager.run)
        yield manager
