"""The doctor's check of streams applications, from their status topics."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator
from typing import Final

import trio

from barnabas.client.admin import TOPIC, Admin
from barnabas.client.errors import BrokerError, ClientError
from barnabas.operations.dead_letters.survey import count_if_allowed
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.health import not_checked, reason_line
from barnabas.operations.wording import counted, listed
from barnabas.protocol.errors import ErrorCode
from barnabas.service.own_topics import is_service_topic
from barnabas.streams.operations.describe import NoSuchApplication, describe_application
from barnabas.streams.operations.overview import Overview
from barnabas.streams.policies import dead_letter_topic
from barnabas.streams.runtime.logs import known_spans
from barnabas.streams.status import SUFFIX, status_topic

_AT_ONCE: Final = 8
_RECENT_SECONDS: Final = 600.0
"""A failed instance's report stays, even if an instance with another name has replaced it."""


async def check_applications(
    admin: Admin, topics: Iterable[tuple[str, int]], timeout_seconds: float, *, quotes: bool = True
) -> list[Finding]:
    """`topics` has names and numbers of partitions. Without `quotes`, errors' texts stay out: they may have records.

    SQL's queries are left to the check of their server.
    """
    wanted = (name for name, count in topics if name.endswith(SUFFIX) and count == 1 and not is_service_topic(name))
    names = sorted(name.removesuffix(SUFFIX) for name in wanted)
    found: dict[str, list[Finding]] = {}
    limit = trio.CapacityLimiter(_AT_ONCE)

    async def ask(name: str, waiting: trio.CancelScope) -> None:
        async with limit:
            try:
                found[name] = await _check(admin, name, quotes)
            except ClientError as error:
                advice = f"check that you may read the topic {status_topic(name)}, and that it has a leader"
                found[name] = [not_checked(f"application {name}", f"its status cannot be read: {error}", advice)]
            waiting.deadline = trio.current_time() + timeout_seconds

    with trio.move_on_after(timeout_seconds) as waiting:
        async with trio.open_nursery() as nursery:
            for name in names:
                nursery.start_soon(ask, name, waiting)
    findings = [finding for name in names for finding in found.get(name, ())]
    if late := [status_topic(name) for name in names if name not in found]:
        findings.append(
            not_checked("streams applications", f"no answer within {timeout_seconds:g} s for {listed(late)}")
        )
    return findings


async def _check(admin: Admin, name: str, quotes: bool) -> list[Finding]:
    try:
        app = await describe_application(admin, name)
        return [*judge_application(app, quotes=quotes), *await _about_dead_letters(admin, app)]
    except NoSuchApplication:
        return []  # a topic such as order-status
    except BrokerError as error:
        if error.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED and await _is_not_compacted(admin, status_topic(name)):
            return []
        raise


async def _about_dead_letters(admin: Admin, app: Overview) -> list[Finding]:
    """The topic is asked, because the counts of steps end with their instance."""
    topic = dead_letter_topic(app.name)
    if topic not in app.dead_letters:
        return []
    partitions = (await admin.cluster.refresh([topic])).topics[topic].partitions
    spans = await known_spans(admin.cluster, [(topic, number) for number in partitions])
    most = max((end - start for start, end in spans.values()), default=0)
    if most <= 0 or (most == 1 and await count_if_allowed(admin, topic) == 0):  # a restore ends each log with a marker
        return []
    quoted = shlex.quote(topic)
    return [
        Finding(
            Severity.NOTE,  # as for a queue: scripts wait for the exit status, and one late record must not stop them
            "application-dead-letters",
            f"application {app.name}",
            f"has dead letters in the topic {topic}",
            "its results lack these records",
            f"see why with `barnabas dead-letters show {quoted}`; then delete them with "
            f"`barnabas topic trim {quoted} --to-latest`",
        )
    ]


async def _is_not_compacted(admin: Admin, topic: str) -> bool:
    values = (await admin.describe_configs(TOPIC, [topic]))[topic]
    return isinstance(values, list) and any((each.name, each.value) == ("cleanup.policy", "delete") for each in values)


def judge_application(app: Overview, *, quotes: bool) -> Iterator[Finding]:
    """An application that was stopped in good order is no problem."""
    entity, command = f"application {app.name}", f"`barnabas streams describe {shlex.quote(app.name)}`"
    runs = any(each.state not in ("failed", "silent", "stopped") for each in app.instances)
    for loss, cure in app.losses.items():
        yield Finding(
            Severity.WARNING,
            "application-loses-records",
            entity,
            reason_line(loss),
            "its results lack these records, or their right partners",
            cure,
        )
    for warning in sorted({each.warning for each in app.instances if each.warning and each.state == "running"}):
        yield Finding(
            Severity.WARNING,
            "application-warns",
            entity,
            reason_line(warning),
            "its results may be wrong, or be lost",
            f"{command} shows what helps",
        )
    if failed := [each for each in app.instances if each.state == "failed"]:
        last = min(failed, key=lambda each: each.reported_ago)
        beside_others = Severity.WARNING if last.reported_ago < _RECENT_SECONDS else Severity.NOTE
        yield Finding(
            beside_others if runs else Severity.ERROR,
            "application-failed",
            entity,
            f"{counted(len(failed), 'instance')} failed" + (f": {reason_line(last.error)}" if quotes else ""),
            "the other instances may fail at the same record" if runs else "its results fall behind",
            f"mend the cause that {command} shows, and start it again",
        )
    elif app.state == "silent":
        yield Finding(
            Severity.WARNING,
            "application-silent",
            entity,
            "no instance reports any more, though it was not stopped",
            "it may have crashed, and then its results fall behind",
            f"start it again; {command} names its hosts",
        )
