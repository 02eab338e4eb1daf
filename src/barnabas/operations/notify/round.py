"""One round on one host: posts the findings that are due, and tells the other hosts that this one works."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.operations.doctor import metric_readings
from barnabas.operations.doctor.causes import Cause
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.health import Health
from barnabas.operations.doctor.metric_readings import Reading
from barnabas.operations.notify import rules, state_file, topic, webhook
from barnabas.operations.notify.messages import Message, encode
from barnabas.operations.notify.rules import Posted, Report, State
from barnabas.operations.notify.settings import HEARTBEAT_URL, TOPIC, URL, NotifySettings


@dataclass(frozen=True, slots=True)
class Notifier:
    """`cluster` and `host` are names for messages. `timeout` limits each step. `say` and `warn` get the log's lines.

    Only this host watches `own_processes`, so it posts their problems even if it is not the first.
    """

    settings: NotifySettings
    cluster: str
    host: str
    timeout: float
    say: Callable[[str], None]
    warn: Callable[[str], None]
    own_processes: Collection[str] = ()

    async def test(self) -> None:
        """Raises WebhookFailed."""
        await self._post((), ())
        await self._heartbeat()

    async def run(self, admin: Admin | None, findings: Sequence[Finding], reading: Reading, directory: Path) -> None:
        """`admin` is None if no broker responds. The time of `reading` is when the round began.

        Raises WebhookFailed and OSError. It then neither reports nor calls the heartbeat URL, so another host posts.
        """
        settings, file = self.settings, directory / state_file.NAME
        state = self._load(file)
        found = (*findings, *metric_readings.check(state.readings, reading))
        health = Health(each for each in found if not each.is_among(settings.ignored))
        for line in (health, *(cause.finding.code for cause in health.problems)):
            self.say(str(line))
        others = None if admin is None or not settings.other_hosts else await self._others(admin)
        state = rules.observe(state, health.problems, others or (), time.time())
        state = rules.with_reading(state, reading, settings.delay)
        try:
            state_file.save(file, state)
        except OSError as error:
            if rules.is_reminder_due(reading.at, settings.delay):
                await self._post([Cause(self._cannot_save(file, error)), *health.problems], ())
            raise
        begun, ended = rules.due(state, health.problems, settings.delay)
        if not rules.is_first(settings.earlier_hosts, others or ()):
            begun = [cause for cause in begun if cause.finding.entity in self.own_processes]
        if begun or ended:
            self.say(f"posted: {(await self._post(begun, ended)).title}")
            state_file.save(file, state := rules.posted(state, begun, ended))
        if admin is not None and others is not None:
            with self._using_topic():
                await topic.write_report(admin, Report(settings.host, time.time(), frozenset(state.posted)))
        await self._heartbeat()

    async def _others(self, admin: Admin) -> list[Report] | None:
        """The reports of the other hosts that work. None if the topic does not."""
        settings = self.settings
        with self._using_topic():
            rounds = int(settings.takeover / rules.ROUND_SECONDS) + 2
            reports = await topic.read_reports(admin, rounds * len(settings.hosts))
            return rules.working(reports, settings.other_hosts, now=time.time(), takeover=settings.takeover)
        return None

    @contextmanager
    def _using_topic(self) -> Iterator[None]:
        try:
            with trio.fail_after(self.timeout):
                yield
        except (ClientError, trio.TooSlowError) as error:
            self.warn(f"cannot use the topic {TOPIC}, so hosts may repeat a message: {str(error) or 'no response'}")

    async def _post(self, begun: Sequence[Cause], ended: Sequence[Posted]) -> Message:
        message = Message(self.cluster, self.host, begun, ended)
        await webhook.call(URL, self.settings.url, self.timeout, *encode(message, self.settings.format))
        return message

    async def _heartbeat(self) -> None:
        if self.settings.heartbeat_url is not None:
            await webhook.call(HEARTBEAT_URL, self.settings.heartbeat_url, self.timeout)

    def _load(self, file: Path) -> State:
        try:
            return state_file.load(file)
        except (OSError, ValueError) as error:
            self.warn(f"cannot read {file}, and starts anew: {error}")
            return State()

    def _cannot_save(self, file: Path, error: OSError) -> Finding:
        return Finding(
            Severity.WARNING,
            "notifier-cannot-save",
            "the notifier",
            f"cannot write {file}: {error.strerror}",
            "it forgets what it has posted, so it repeats all problems and never posts their end",
            "make room on that disk, or give the folder to the notifier's user",
            host=self.host,
        )
