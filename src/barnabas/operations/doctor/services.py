"""Checks the services beside a cluster, through the routes that their Java peers have too."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from typing import Final, TypeVar

import msgspec
import trio

from barnabas.client.network.http_endpoint import HttpEndpoint
from barnabas.net.addresses import parse_host_port
from barnabas.net.http.client import exchange
from barnabas.net.http.conversation import Request, Response
from barnabas.net.transport import TlsError
from barnabas.operations.doctor import jobs
from barnabas.operations.doctor.certificates import ask_certificate_end, expiring
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.health import not_checked, reason_line
from barnabas.operations.doctor.metric_readings import Figures, figures_in
from barnabas.operations.wording import counted, listed

T = TypeVar("T")
_Obstacle = Callable[[str], Awaitable[tuple[str, bool] | None]]
_RECHECK_SECONDS: Final = 0.4
_MAX_BYTES: Final = 64 * 1024 * 1024
_ASK_FOR_ACCESS: Final = "ask for access, or let a user who has it run `barnabas doctor`"
_READ_LOG: Final = "check that it reaches the brokers; its log has the reason"


@dataclass(slots=True)
class ServiceReport:
    """`state` has a few words for people."""

    role: str
    url: str
    state: str = ""
    findings: list[Finding] = field(default_factory=list)
    figures: dict[str, Figures] = field(default_factory=dict)
    """Those of its metrics, under its name, if they were read."""


class _Trouble(Exception):
    """Ends the check of a service."""

    def __init__(self, state: str, problem: str, advice: str, is_forbidden: bool = True) -> None:
        super().__init__(problem)
        self.state, self.advice, self.is_forbidden = state, advice, is_forbidden


async def check_services(
    services: Sequence[tuple[str, HttpEndpoint]],
    timeout_seconds: float,
    *,
    quotes: bool = True,
    obstacle: _Obstacle | None = None,
    reads_metrics: bool = False,
) -> list[ServiceReport]:
    """Each service is a role and its address. `timeout_seconds` is the seconds that one response may take.

    Without `quotes`, errors' texts stay out, because they may have records. `obstacle(role)` tells why the user must
    not look into a service that is ready, and whether a permission is all that lacks. No login is sent before it has
    returned None. With `reads_metrics`, the metrics add the failed connectors and queries that the user may not list.
    """
    visits = [_Visit(role, endpoint, timeout_seconds, quotes, obstacle) for role, endpoint in services]
    async with trio.open_nursery() as nursery:
        for visit in visits:
            nursery.start_soon(visit.run, reads_metrics)
    return [visit.report for visit in visits]


class _Readiness(msgspec.Struct):
    missing: list[str] = []


class _Visit:
    def __init__(
        self, role: str, endpoint: HttpEndpoint, timeout_seconds: float, quotes: bool, obstacle: _Obstacle | None
    ) -> None:
        self._quotes, self._obstacle = quotes, obstacle
        self._endpoint, self._timeout_seconds, self._role = endpoint, timeout_seconds, role
        self.report: Final = ServiceReport(role, endpoint.url)
        self.name: Final = f"{role} at {endpoint.url}"
        self.has_users_file = False

    async def run(self, reads_metrics: bool) -> None:
        _, loss, check = _ROLES[self._role]
        if self._endpoint.url.startswith("https://"):
            end = await ask_certificate_end(*parse_host_port(self._endpoint.authority))
            self.report.findings += () if end is None else expiring(self.name, end)
        try:
            if (response := await self.ask("/health/ready", logs_in=self._obstacle is None)).status == 503:
                lacks = self.read(response, _Readiness, 503).missing or ["its start"]
                raise _Trouble("unready", f"waits for {reason_line(listed(lacks))}", _READ_LOG)
            if self._obstacle is not None and (reason := await self._obstacle(self._role)) is not None:
                raise _Trouble("not checked", reason[0], _ASK_FOR_ACCESS, is_forbidden=reason[1])
            if (b"barnabas-users", b"file") in (await self.ask("/", logs_in=False)).headers:
                self.has_users_file = True
                why = "its users have the service's own permissions, whatever the cluster's ACLs say"
                advice = "on a secure cluster, let Kafka's users log in instead; see docs/operate/services.md"
                self.found(Severity.NOTE, "service-users-file", self.name, "has a file of users", why, advice)
            self.report.state = await check(self)
            if reads_metrics:
                await self._read_metrics()
        except _Trouble as trouble:
            self.report.state = trouble.state
            if trouble.state == "not checked":
                self.report.findings.append(
                    not_checked(self.name, str(trouble), trouble.advice, is_forbidden=trouble.is_forbidden)
                )
            else:
                self.found(Severity.ERROR, f"service-{trouble.state}", self.name, str(trouble), loss, trouble.advice)

    async def _read_metrics(self) -> None:
        if (response := await self.ask("/metrics")).status == 404:
            return  # its Java peer has none
        if response.status != 200:
            self.read(response, object)
        known = {(each.check, each.entity) for each in self.report.findings}
        page = response.body.decode(errors="replace")
        self.report.findings += [each for each in jobs.findings_in(page) if (each.check, each.entity) not in known]
        try:
            self.report.figures[self.name] = figures_in(page, self.name)
        except ValueError:
            raise _Trouble("not checked", "has malformed metrics", "check the proxy before it", False) from None

    def found(self, severity: Severity, check: str, entity: str, problem: str, why: str, advice: str) -> None:
        self.report.findings.append(Finding(severity, check, entity, problem, why, advice))

    def quoted(self, error: str) -> str:
        return f": {reason_line(error)}" if self._quotes else ""

    async def ask(self, path: str, body: bytes = b"", *, logs_in: bool = True) -> Response:
        to, start = self._endpoint, _ROLES[self._role][0]
        headers = [
            *(to.headers if logs_in else ()),
            ("Accept", "application/json"),
            ("Content-Type", "application/json"),
        ]
        request = Request("POST" if body else "GET", to.path + path, headers, body, _MAX_BYTES)
        try:
            with trio.fail_after(self._timeout_seconds), closing(await to.connect()) as transport:
                return await exchange(transport, to.authority, request)
        except TlsError as error:
            advice = "check its certificate, and name the CA that signed it with --ca-file"
            raise _Trouble("unreachable", str(error), advice) from None
        except OSError as error:
            advice = f"start it with `barnabas {start} --config FILE`, or give its address with --{self._role}"
            raise _Trouble("unreachable", f"does not answer: {error.strerror or error}", advice) from None
        except trio.TooSlowError:
            raise _Trouble("unreachable", f"has not answered within {self._timeout_seconds:g} s", _READ_LOG) from None

    def read(self, answer: Response, shape: type[T], *also: int) -> T:
        """`also` has the statuses besides 200 whose body has this shape."""
        if answer.status in (401, 403):
            advice = f"put USER:PASSWORD@ before the host in BARNABAS_{self._role.upper()}_URL"
            advice = advice if self._obstacle is None else _ASK_FOR_ACCESS
            raise _Trouble("not checked", "needs a user who may look, and the right password", advice)
        problem = f"answers {answer.status}{self.quoted(answer.body[:1000].decode(errors='replace'))}"
        if answer.status in (200, *also):
            try:
                return msgspec.json.decode(answer.body, type=shape)
            except (ValueError, RecursionError):
                problem = f"{problem}, which is not this service's answer"
        if answer.status >= 500:
            raise _Trouble("unready", problem, _READ_LOG)
        raise _Trouble("unreachable", problem, f"give the address of its API with --{self._role}")


async def _registry(visit: _Visit) -> str:
    return f"ready, {counted(len(visit.read(await visit.ask('/subjects'), list[str])), 'subject')}"


async def _bridge(visit: _Visit) -> str:
    return f"ready, {counted(len(visit.read(await visit.ask('/topics'), list[str])), 'topic')}"


async def _console(visit: _Visit) -> str:
    response = await visit.ask("/health/ready")
    if (response.status, response.body) != (200, b"ok\n"):
        visit.read(response, _Readiness)
    return "ready"


def _report_ownerless(visit: _Visit, owners: Mapping[str, str | None]) -> None:
    """An owner is empty if the response has none. Only Kafka's users are told None."""
    if names := [job for job, owner in owners.items() if owner is None or (visit.has_users_file and not owner)]:
        problem = f"runs {reason_line(listed(sorted(names)))} with its own permissions"
        why = "what an administrator or an earlier release has created goes on when its creator is removed"
        advice = "to tie one to a user's ACLs, let that user replace it with a Kafka login; see docs/connect/rights.md"
        visit.found(Severity.NOTE, "no-owner", visit.name, problem, why, advice)


class _Table(msgspec.Struct):
    table: str
    state: str
    reason: str
    command: str


class _Part(msgspec.Struct):
    state: str
    id: int | None = None
    trace: str | None = None
    tables: list[_Table] = []


class _Status(msgspec.Struct):
    connector: _Part
    tasks: list[_Part]
    owner: str | None = ""


class _Connector(msgspec.Struct):
    status: _Status | None = None

    @property
    def failed(self) -> list[_Part]:
        parts = [self.status.connector, *self.status.tasks] if self.status else []
        return [part for part in parts if part.state == "FAILED"]


async def _connectors(visit: _Visit) -> dict[str, _Connector]:
    """Checks twice, because a task that keeps failing runs for a moment after each restart."""
    path = "/connectors?expand=status"
    first = visit.read(await visit.ask(path), dict[str, _Connector])
    if all(each.failed for each in first.values()):
        return first
    await trio.sleep(_RECHECK_SECONDS)
    second = visit.read(await visit.ask(path), dict[str, _Connector])
    return second | {name: each for name, each in first.items() if each.failed}


def _report_table(visit: _Visit, connector: str, table: _Table) -> None:
    problem = f"the table {reason_line(table.table)} is {reason_line(table.state)}{visit.quoted(table.reason)}"
    visit.report.findings.append(jobs.table_out_of_sync(connector, problem, reason_line(table.command)))


async def _connect(visit: _Visit) -> str:
    if (health := await visit.ask("/health")).status >= 500:
        visit.read(health, object)
    connectors = await _connectors(visit)
    _report_ownerless(visit, {name: each.status.owner for name, each in connectors.items() if each.status})
    for name, each in sorted(connectors.items()):
        if failed := each.failed:
            which = listed(["the connector" if part.id is None else f"task {part.id}" for part in failed])
            problem = f"{which} failed{visit.quoted(failed[0].trace or 'no reason is known')}"
            visit.report.findings.append(jobs.failed_connector(name, problem))
        tables = {it.table: it for part in (each.status.tasks if each.status else ()) for it in part.tables}
        for table in tables.values():
            if table.state in ("out of sync", "waiting"):
                _report_table(visit, name, table)
    return f"ready, {counted(len(connectors), 'connector')}"


class _Health(msgspec.Struct, rename="camel"):
    is_healthy: bool
    details: dict[str, _Health] = {}


class _Stop(msgspec.Struct, rename="camel"):
    place: str
    skip: str | None
    dead_letters: str
    reason: str = ""


class _Query(msgspec.Struct, rename="camel"):
    id: str
    query_type: str = "PERSISTENT"
    status_count: dict[str, int] = {}
    owner: str | None = ""
    losses: list[str] = []
    warnings: list[str] = []
    stop: _Stop | None = None


class _Queries(msgspec.Struct):
    queries: list[_Query]


async def _sql(visit: _Visit) -> str:
    health = visit.read(await visit.ask("/healthcheck"), _Health, 503)
    ailing = [name for name, part in health.details.items() if not part.is_healthy]
    if ailing == ["commandRunner"]:
        visit.found(
            Severity.ERROR,
            "sql-degraded",
            visit.name,
            "cannot follow its command topic",
            "it refuses statements that change anything",
            "its log names the command; if a newer server wrote it, upgrade this one",
        )
    elif not health.is_healthy:
        raise _Trouble("unready", f"fails its health check: {reason_line(', '.join(ailing))}", _READ_LOG)
    responses = visit.read(await visit.ask("/ksql", b'{"ksql": "SHOW QUERIES;"}'), list[_Queries])
    queries = [query for response in responses for query in response.queries]
    _report_ownerless(visit, {query.id: query.owner for query in queries if query.query_type == "PERSISTENT"})
    for query in queries:
        explain = f"`barnabas sql -e {shlex.quote(f'EXPLAIN {query.id};')}` shows what helps"
        for text in map(reason_line, query.warnings):
            visit.found(
                Severity.WARNING,
                "query-warns",
                f"query {query.id}",
                text,
                "its results may be wrong, or be lost",
                explain,
            )
        for loss in query.losses:
            visit.found(
                Severity.WARNING,
                "query-loses-rows",
                f"query {query.id}",
                reason_line(loss),
                "its results lack these rows, or their right partners",
                explain,
            )
        if stop := query.stop:
            problem = f"has stopped at {reason_line(stop.place)}{visit.quoted(stop.reason) if stop.reason else ''}"
            visit.report.findings.append(
                jobs.failed_query(query.id, problem, reason_line(stop.skip or stop.dead_letters))
            )
        elif servers := query.status_count.get("ERROR"):
            visit.report.findings.append(jobs.failed_query(query.id, f"has failed on {counted(servers, 'server')}"))
        elif servers := query.status_count.get("UNRESPONSIVE"):
            problem, advice = f"its state on {counted(servers, 'server')} is unknown", "check that all SQL servers run"
            visit.report.findings.append(not_checked(f"query {query.id}", problem, advice))
    return f"{'degraded' if ailing else 'ready'}, {len(queries)} {'query' if len(queries) == 1 else 'queries'}"


_ROLES: Final[Mapping[str, tuple[str, str, Callable[[_Visit], Awaitable[str]]]]] = {
    "registry": ("registry", "clients cannot register or look up schemas there", _registry),
    "connect": ("connect worker", "its connectors move records only if another worker takes them over", _connect),
    "sql": ("sql server", "its queries go on only if another server takes them over", _sql),
    "console": ("console", "nobody can open its pages", _console),
    "bridge": ("bridge", "its callers cannot produce or consume there", _bridge),
}
"""The command that starts each service, what is lost without it, and its check."""
