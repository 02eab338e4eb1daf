"""One round on one host: shares the doctor's findings with the other hosts, and posts those that are due."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec
import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.operations.doctor.causes import Cause
from barnabas.operations.doctor.finding import Finding
from barnabas.operations.doctor.health import Health
from barnabas.operations.notify import rules, topic, webhook
from barnabas.operations.notify.messages import Message, encode
from barnabas.operations.notify.rules import Report, State, key_of, keys_of
from barnabas.operations.notify.settings import HEARTBEAT_URL, TOPIC, URL, NotifySettings

_STATE_FILE: Final = "notify.json"


@dataclass(frozen=True, slots=True)
class Notifier:
    """`cluster` and `host` are names for messages. `timeout` limits each step. `warn` gets lines for the log."""

    settings: NotifySettings
    cluster: str
    host: str
    timeout: float
    warn: Callable[[str], None]

    async def test(self) -> None:
        """Raises WebhookFailed."""
        await self._post(Message(self.cluster, self.host))
        await self._heartbeat()

    async def run(self, admin: Admin | None, findings: Sequence[Finding], directory: Path) -> Message | None:
        """Returns what it has posted. `admin` is None if no broker responds. Raises WebhookFailed and OSError.

        Only a round without an error calls the heartbeat URL.
        """
        settings, file, message = self.settings, directory / _STATE_FILE, None
        problems = Health(each for each in findings if {each.check, key_of(each)}.isdisjoint(settings.ignored)).problems
        state = self._load(file)
        reports = None if admin is None else await self._share(admin, state, problems)
        earlier = await self._earlier_hosts_up() if reports is None else len(settings.earlier_hosts)
        turn = rules.turn_of(settings.takeover, earlier, is_shared=reports is not None)
        state = rules.observe(state, problems, reports or (), now=time.time(), delay=settings.delay, turn=turn)
        _save(file, state)  # first, so that a host that cannot remember a post does not repeat it in each round
        begun, ended = rules.due(state, settings.delay)
        if begun or ended:
            message = Message(self.cluster, self.host, [it for it in problems if key_of(it.finding) in begun], ended)
            await self._post(message)
            state = rules.posted(state, [*begun, *ended])
            _save(file, state)
            if admin is not None and reports is not None:
                await self._share(admin, state, problems)
        await self._heartbeat()
        return message

    async def _share(self, admin: Admin, state: State, problems: Sequence[Cause]) -> list[Report] | None:
        """All hosts' reports. None unless the topic also takes ours: else they cannot tell us of posts either."""
        try:
            with trio.fail_after(2 * self.timeout):
                reports = await topic.read_reports(admin, self.settings.host_count)
                ledger = rules.merged([state.ledger, *(report.ledger for report in reports.values())])
                own = Report(self.host, ledger, keys_of(problems))
                await topic.write_report(admin, own)
        except (ClientError, trio.TooSlowError) as error:
            self.warn(f"cannot use the topic {TOPIC}, so hosts may repeat a message: {str(error) or 'no response'}")
            return None
        # Our own ledger is among them, because the state file may have been lost.
        return [*(reports | {self.host: own}).values()]

    async def _earlier_hosts_up(self) -> int:
        up: list[str] = []

        async def probe(host: str, port: int) -> None:
            with trio.move_on_after(self.timeout):
                if await _is_up(host, port):
                    up.append(host)

        async with trio.open_nursery() as nursery:
            for address in self.settings.earlier_hosts:
                nursery.start_soon(probe, *address)
        return len(up)

    async def _post(self, message: Message) -> None:
        await webhook.call(URL, self.settings.url, self.timeout, *encode(message, self.settings.format))

    async def _heartbeat(self) -> None:
        if self.settings.heartbeat_url is not None:
            await webhook.call(HEARTBEAT_URL, self.settings.heartbeat_url, self.timeout)

    def _load(self, file: Path) -> State:
        try:
            return msgspec.json.decode(file.read_bytes(), type=State)
        except FileNotFoundError:
            return State()
        except msgspec.DecodeError:
            self.warn(f"{file} is corrupt, and is written anew")
            return State()


def _save(file: Path, state: State) -> None:
    """Without a sync: after a power cut the topic still has the ledger."""
    scratch = file.with_suffix(".new")
    scratch.write_bytes(msgspec.json.encode(state))
    scratch.replace(file)


async def _is_up(host: str, port: int) -> bool:
    """A host whose node is down refuses the connection. A host that is down itself does not respond."""
    try:
        await (await trio.open_tcp_stream(host, port)).aclose()
    except OSError as error:
        attempts = error.__cause__.exceptions if isinstance(error.__cause__, BaseExceptionGroup) else [error.__cause__]
        return any(isinstance(each, ConnectionRefusedError) for each in attempts)
    return True
