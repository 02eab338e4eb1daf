"""The clients for one cluster and one user's credentials, and the caches that they fill.

Browsers share a link only if they have the same cluster, name and password. So no cache can show one user what only
another may see.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Collection, Iterator
from math import inf
from typing import Any, Final, TypeVar, cast

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.console.frame.jobs import Job
from barnabas.console.frame.plans import Plan
from barnabas.console.frame.problems import Problem
from barnabas.console.frame.trust import TRUST_SECONDS
from barnabas.console.oidc.grant import Grant
from barnabas.console.settings import ClusterSettings, ConsoleSettings
from barnabas.runtime.logging import get_logger
from barnabas.service.access.brokers import Brokers, granted_to
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.gate import Gate
from barnabas.service.access.permissions import AccessError, Permission

log = get_logger(__name__)

T = TypeVar("T")
_NEWS_SECONDS: Final = 5.0
_KEPT_JOBS: Final = 20
_MAX_GRANTS: Final = 5
"""Of one person on one cluster. Each has a link, so one person could otherwise take them all."""


def client_arguments(cluster: ClusterSettings, credentials: Credentials | None) -> dict[str, Any]:
    """The keyword arguments for any client of this user."""
    arguments = {"client_id": cluster.client_id, **cluster.security}
    return arguments if credentials is None or cluster.users else credentials.for_kafka(arguments)


def gate_of(cluster: ClusterSettings) -> Gate:
    """A link has its own rhythm of checks, so no response of the brokers is kept."""
    client = {"request_timeout": cluster.timeout, **client_arguments(cluster, None)}
    brokers = None if cluster.users else Brokers(cluster.bootstrap, client, trust_seconds=0)
    return Gate("console", cluster.users, brokers, attempts=5)


class Link:
    def __init__(self, cluster: ClusterSettings, login: Credentials | Grant | None) -> None:
        self.cluster: Final = cluster
        self.login: Final = login
        self.grant: Final = login if isinstance(login, Grant) else None
        self.user = self.credentials.name if self.credentials else None
        """For a token, `sign_in` puts the brokers' name here."""
        self.trust: Final = inf if login is None or cluster.users else TRUST_SECONDS
        """The greatest `Age` of anything that is shown without asking again."""
        self.bootstrap: Final = cluster.bootstrap
        self.client: Final = client_arguments(cluster, self.credentials)
        """The keyword arguments for a producer or consumer of this user."""
        if self.grant is not None:
            self.client["sasl_oauthbearer_token"] = self.grant.access_token
        self.admin: Final = Admin(cluster.bootstrap, timeout=cluster.timeout, **self.client)
        self.registry: Final = _registry(cluster, self.credentials, self.grant)
        self.after_change: Final[list[Callable[[Plan], Awaitable[None]]]] = []
        """Called after each action, so that what is kept here shows the change at once."""
        self.jobs: Final[dict[str, Job]] = {}
        self.streams = 0
        self.is_revoked = False
        self.opened: Final = trio.Event()
        self._shared: Final[dict[object, object]] = {}
        self._used = trio.current_time()
        self._scope: Final = trio.CancelScope()
        self._nursery: trio.Nursery | None = None

    @property
    def credentials(self) -> Credentials | None:
        """Do not keep them: a grant's token changes."""
        return self.login.tokens.access if isinstance(self.login, Grant) else self.login

    @property
    def idle_seconds(self) -> float:
        """The time since a browser last asked for anything."""
        return trio.current_time() - self._used

    @property
    def is_busy(self) -> bool:
        """Whether a change is running."""
        return any(job.is_running and job.is_change for job in self.jobs.values())

    @property
    def is_closed(self) -> bool:
        return self._scope.cancel_called

    def touch(self) -> None:
        """A browser uses the link."""
        self._used = trio.current_time()

    async def lacks(self, wanted: Collection[Permission]) -> set[Permission]:
        """Asks the brokers about a Kafka user. Raises ClientError."""
        return set() if self.trust == inf else set(wanted) - await granted_to(self.admin.cluster, wanted)

    async def require(self, wanted: Permission) -> None:
        if await self.lacks([wanted]):
            raise Problem(f"You lack the permission {wanted}.", 403)

    def shared(self, make: Callable[[Link], T]) -> T:
        """The one `make(link)` of this link, made on first use."""
        if make not in self._shared:
            self._shared[make] = make(self)
        return cast(T, self._shared[make])

    def start_soon(self, work: Callable[..., Awaitable[object]], *arguments: object) -> None:
        """Run a task until the link closes. If the task fails, the link closes, and the next visit opens a new one."""
        if self._nursery is None:
            raise Problem("The connection to the cluster was closed.", 503, "Load the page again.")
        self._nursery.start_soon(work, *arguments)

    def start_job(self, job: Job, work: Callable[[Job], Awaitable[str | None]], plan: Plan | None, limit: int) -> None:
        """Run a job, unless `limit` are running. `plan` is the change that it makes."""
        if sum(each.is_running for each in self.jobs.values()) >= limit:
            raise Problem(f"{limit} jobs are running already.", 429, "Wait for one to end, or stop one under Jobs.")
        self.start_soon(job.run, work, lambda: self.changed(plan))
        self.jobs[job.id] = job
        for old in [each for each in self.jobs.values() if not each.is_running][:-_KEPT_JOBS]:
            del self.jobs[old.id]

    async def changed(self, plan: Plan | None) -> None:
        """Tell those who keep data that this plan has run, in whole or in part."""
        if plan is None:
            return
        with trio.move_on_after(_NEWS_SECONDS):
            for learn in self.after_change:
                try:
                    await learn(plan)
                except ClientError as error:
                    log.info("a change is not shown yet", reason=str(error))

    def close(self) -> None:
        self._scope.cancel()

    async def run(self, check_seconds: float) -> None:
        """Keep the clients open until `close`."""
        try:
            with self._scope:
                async with self.admin, trio.open_nursery() as self._nursery:
                    self.opened.set()
                    if self.login is not None:
                        self.start_soon(self._end_with, self.login)
                    while True:
                        await trio.sleep(check_seconds)
                        await self.check_login()
        except Exception:
            log.exception("the work for a user failed", cluster=self.cluster.name)
        finally:
            self._nursery = None
            self.close()
            self.opened.set()
            self._shared.clear()
            self.after_change.clear()

    async def check_login(self) -> None:
        """Close the link if the password is no longer good. Open connections would go on working without it."""
        if self.credentials is None:
            return
        try:
            await gate_of(self.cluster).verify(self.credentials)
        except AccessError as error:
            if error.status == 401:
                self.revoke(str(error))

    async def _end_with(self, login: Credentials | Grant) -> None:
        if isinstance(login, Grant):
            self.revoke(await login.keep_fresh())
        else:
            await trio.sleep(max(0, login.expires - time.time()))
            self.revoke("the token has expired")

    def revoke(self, reason: str) -> None:
        """Close the link, and make its browsers log in again."""
        user = self.credentials and self.credentials.name
        log.info("a login is no longer valid", user=user, cluster=self.cluster.name, reason=reason)
        self.is_revoked = True
        self.close()


def _registry(cluster: ClusterSettings, credentials: Credentials | None, grant: Grant | None) -> SchemaRegistry | None:
    if cluster.registry is None:
        return None
    arguments = dict(cluster.registry)
    if credentials is not None and ("basic_auth_user_info" in arguments or "@" in arguments["url"]):
        arguments |= credentials.for_registry() if grant is None else {"bearer_auth_token": grant.access_token}
    return SchemaRegistry(arguments.pop("url"), request_timeout=cluster.timeout, **arguments)


class Links:
    """The open links, bounded in number."""

    def __init__(self, settings: ConsoleSettings, nursery: trio.Nursery) -> None:
        self._settings: Final = settings
        self._nursery: Final = nursery
        self._links: Final[dict[tuple[str, Credentials | Grant | None], Link]] = {}

    def __iter__(self) -> Iterator[Link]:
        return iter(list(self._links.values()))

    def __len__(self) -> int:
        return len(self._links)

    async def open(self, cluster: ClusterSettings, credentials: Credentials | Grant | None) -> Link:
        """The link for these credentials, which must have been tried."""
        key = (cluster.name, credentials)
        link = self._links.get(key)
        if link is None or link.is_closed:
            if isinstance(credentials, Grant):
                self._make_room(cluster, credentials.tokens.claims["sub"])
            if credentials is not None and sum(not each.is_closed for each in self) >= self._settings.max_users:
                raise Problem("Too many users are logged in.", 429, "Try later, or raise barnabas.console.max.users.")
            link = self._links[key] = Link(cluster, credentials)
            self._nursery.start_soon(link.run, self._settings.login_check)
        link.touch()
        await link.opened.wait()
        return link

    def _make_room(self, cluster: ClusterSettings, subject: str) -> None:
        own = [it for it in self if it.cluster is cluster and it.grant and it.grant.tokens.claims["sub"] == subject]
        resting = sorted((it for it in own if not (it.is_closed or it.is_busy)), key=lambda it: it.idle_seconds)
        for link in resting[_MAX_GRANTS - 1 :]:
            link.revoke("the user has logged in with too many other browsers")

    def close_unless(self, is_needed: Callable[[Link], bool]) -> None:
        """Close the links that are not needed, once their changes have ended."""
        for key, link in list(self._links.items()):
            if link.is_closed or not (link.is_busy or is_needed(link)):
                link.close()
                del self._links[key]
