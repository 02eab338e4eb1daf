"""Finds delayed records that are due and not forwarded, or that retention would delete."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.client.service_topics import WAITING_PREFIX
from barnabas.delays import Overdue, find_overdue
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.notation import duration_text
from barnabas.operations.snapshot import Snapshot
from barnabas.operations.wording import counted

_TIMEOUT_SECONDS: Final = 20.0
_WHY: Final = "they stay in their waiting topic, and no consumer gets them"


async def ask_for_overdue(admin: Admin, snapshot: Snapshot, failures: list[str]) -> list[Overdue]:
    """Asks nothing of a cluster without waiting topics."""
    if not any(topic.name.startswith(WAITING_PREFIX) for topic in snapshot.topics):
        return []
    try:
        with trio.fail_after(_TIMEOUT_SECONDS):
            found = await find_overdue(admin)
    except (ClientError, trio.TooSlowError) as error:
        failures.append(f"delayed records: {str(error) or f'no response in {_TIMEOUT_SECONDS:g} s'}")
        return []
    failures += [f"delayed records of {each.target}: {each.error}" for each in found if each.error is not None]
    return found


def check(seen: Examination) -> Iterator[Finding]:
    """At most two findings for each waiting partition. The records of a mirror's copy are forwarded at its source."""
    copies = {topic.name for link in seen.mirrors for topic in link.copies}
    for each in seen.overdue:
        if WAITING_PREFIX + each.target in copies:
            continue
        entity, enable = f"topic {each.target}", f"barnabas delayed enable {each.target}"
        if not each.is_compacted:
            policy = f"its waiting topic {WAITING_PREFIX}{each.target} does not have cleanup.policy=compact"
            why = "retention deletes records before they are due"
            yield Finding(Severity.WARNING, "delayed-retention", entity, policy, why, enable)
        if (problem := _problem(each)) is not None:
            cause = f": {each.trouble}" if each.trouble else ""
            yield Finding(Severity.WARNING, "delayed-overdue", entity, problem + cause, _WHY, _advice(seen, each))


def _problem(overdue: Overdue) -> str | None:
    if overdue.since is not None:
        seconds = round(time.time() - overdue.since / 1000)
        return f"has delayed records that were due {duration_text(seconds * 1000)} ago"
    if overdue.refused:
        return f"has refused {counted(overdue.refused, 'delayed record')}"
    return "has many delayed records that no forwarder has read" if overdue.unread else None


def _advice(seen: Examination, overdue: Overdue) -> str:
    target = overdue.target
    if all(topic.name != target for topic in seen.snapshot.topics):
        return f"create the target again: barnabas topic create {target}"
    if "AUTHORIZATION_FAILED" in overdue.trouble:
        return f"give the forwarder its ACLs: barnabas delayed enable {target}"
    if overdue.since is None and overdue.refused:
        return f"remove that cause, or cancel the records. To see them: barnabas delayed list {target}"
    start = "start a forwarder: `barnabas delayed forward`, or under systemd `systemctl start barnabas-forwarder`"
    if any(settings.get("authorizer.class.name") for settings in seen.broker_configs.values()):
        return f"{start}. If one runs, give it its ACLs: `barnabas delayed enable {target}`"
    return start
