"""Removes the group, the internal topics and the local state of a terminated query.

Each server does this after its own instance has stopped, and again at its start if anything is left. The group goes
first, because the brokers delete it only when no server is a member any more.
"""

from __future__ import annotations

import shutil
from collections.abc import Collection, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError, ClientError
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.environment import in_thread
from barnabas.runtime.logging import get_logger
from barnabas.service.backoff import retry
from barnabas.streams.policies import dead_letter_topic
from barnabas.streams.runtime.waiting import is_passing

log = get_logger(__name__)

_GONE: Final = (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
_ENDINGS: Final = ("-changelog", "-repartition", "-status", dead_letter_topic(""))
_LONGEST_PAUSE: Final = 2.0


async def with_leftovers(admin: Admin, applications: Collection[str], state_dir: str) -> list[str]:
    """Those that still have a topic or a folder."""
    if not applications:
        return []
    topics = [topic.name for topic in await admin.list_topics()]
    return [name for name in sorted(applications) if _own(topics, name) or Path(state_dir, name).exists()]  # noqa: ASYNC240


async def clean_up(admin: Admin, application: str, state_dir: str) -> None:
    """Waits for the other servers to leave the group."""
    await retry(partial(_remove_from_cluster, admin, application), _LONGEST_PAUSE)
    if (folder := Path(state_dir, application)).exists():
        await in_thread(partial(shutil.rmtree, folder, ignore_errors=True))  # servers may share the folder


async def _remove_from_cluster(admin: Admin, application: str) -> bool:
    """False if it is worth another try."""
    try:
        _check((await admin.delete_groups([application])).values())
        if topics := _own([topic.name for topic in await admin.list_topics()], application):
            _check((await admin.delete_topics(topics)).values())
    except ClientError as error:
        if is_passing(error) or (isinstance(error, BrokerError) and error.code == ErrorCode.NON_EMPTY_GROUP):
            return False
        log.warning("a terminated query's group or topics stay", application=application, reason=str(error))
    return True


def _own(topics: Iterable[str], application: str) -> list[str]:
    return [name for name in topics if name.startswith(f"{application}-") and name.endswith(_ENDINGS)]


def _check(outcomes: Iterable[ClientError | None]) -> None:
    for error in outcomes:
        if error is not None and not (isinstance(error, BrokerError) and error.code in _GONE):
            raise error.again()
