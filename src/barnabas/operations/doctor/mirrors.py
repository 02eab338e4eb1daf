"""Finds mirror links that have stopped, cannot follow their source, lag, or are paused."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from barnabas.client.admin import Admin, BrokerDisks
from barnabas.client.errors import ClientError
from barnabas.operations.backup_status import LINK_PREFIX
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.mirror.status import LinkStatus, NoMirrorLinks, list_links
from barnabas.operations.notation import duration_text
from barnabas.operations.wording import listed

_LONG_LAG: Final = 60.0
_AT_RISK: Final = "a failover would lose what is not copied, and the source's retention may delete it"


async def ask_for_links(admin: Admin, disks: Mapping[int, BrokerDisks], failures: list[str]) -> list[LinkStatus]:
    """Asks the brokers that have described their disks, which needs the same permission. Only Barnabas adds a clock."""
    brokers = [broker for broker, each in disks.items() if each.clock is not None]
    try:
        return await list_links(admin.cluster, brokers=brokers) if brokers else []
    except NoMirrorLinks:
        return []
    except ClientError as error:
        failures.append(f"mirror links: {error}")
        return []


def check(seen: Examination) -> Iterator[Finding]:
    """A finding for each stopped topic, and at most one more for each link."""
    for link in seen.mirrors:
        for topic in link.topics:
            if topic.stopped:
                yield Finding(
                    Severity.ERROR,
                    "mirror-stopped",
                    f"topic {topic.name}",
                    f"is no longer copied in partitions {listed(index for index, _ in topic.stopped)}: "
                    f"{topic.stopped[0][1]}",
                    "the copy would differ from its source",
                    f"`barnabas mirror recover {link.name} {topic.name}` goes on, and `barnabas mirror failover "
                    f"{link.name} {topic.name}` keeps the copy as it is",
                )
        if link.state != "ended":
            yield from _of_link(link)


def _of_link(link: LinkStatus) -> Iterator[Finding]:
    entity, status = f"mirror link {link.name}", f"barnabas mirror status {link.name}"
    if link.name.startswith(LINK_PREFIX):
        if any(link.troubles()):
            why, advice = "its topics stay read-only", "run the same `barnabas backup restore URL` command again"
            yield Finding(Severity.WARNING, "restore-stopped", entity, "is of a restore that has stopped", why, advice)
    elif link.paused:
        advice = f"barnabas mirror resume {link.name}"
        yield Finding(Severity.WARNING, "mirror-paused", entity, "is paused", _AT_RISK, advice)
    elif troubles := [*link.troubles()]:
        advice = f"check the source and the link's permissions there; `{status}` lists all problems"
        yield Finding(Severity.WARNING, "mirror-problem", entity, listed(troubles, most=1), _AT_RISK, advice)
    elif link.state != "stopped" and (lag := link.lag_seconds or 0) >= _LONG_LAG:
        problem = f"is {duration_text(round(lag) * 1000)} behind its source"
        advice = f"check its throttle, and the network between the clusters; `{status}` shows the topics"
        yield Finding(Severity.WARNING, "mirror-lag", entity, problem, _AT_RISK, advice)
