"""Keeps retention from deleting results with old timestamps, or else warns that the brokers may delete them."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from math import inf
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.config_kinds import BROKER, TOPIC
from barnabas.client.errors import ClientError, raise_first
from barnabas.client.retries import next_round
from barnabas.protocol.errors import ErrorCode
from barnabas.streams.runtime.waiting import log
from barnabas.streams.state.timed import FOREVER
from barnabas.streams.task.ready import Output

_INTERVAL: Final = 15.0
_NEW_TOPIC_TIMEOUT, _NEW_TOPIC_PAUSE = 5.0, 0.2
_FRESH_MS: Final = 60_000
"""A younger result is not worth a request."""
_DAY_MS: Final = 86_400_000
_OWN_FEATURE: Final = "barnabas.version"


async def inherit_retention(admin: Admin, inputs: Collection[str], outputs: Collection[str]) -> None:
    """Let these new topics keep their records as long as any of the inputs does."""
    try:
        found = await _retentions(admin, [*inputs, *outputs], trio.current_time() + _NEW_TOPIC_TIMEOUT)
        longest = max((found[it] for it in inputs if it in found), default=0)
        change = {"retention.ms": str(-1 if longest == FOREVER else longest)}
        shorter = {it: change for it in outputs if found.get(it, FOREVER) < longest}
        raise_first((await admin.alter_configs(TOPIC, shorter) if shorter else {}).values())
    except ClientError as error:
        log.warning("the new topics %s may keep less than the inputs: %s", ", ".join(outputs), error)


async def _retentions(admin: Admin, topics: Collection[str], wait_until: float = -inf) -> dict[str, int]:
    """In ms, for those that delete records by their own timestamps. Raises ClientError.

    `wait_until`: so long, the broker that responds may not have learnt of a new topic.
    """
    found = {}
    for topic, configs in (await admin.describe_configs(TOPIC, list(topics))).items():
        if isinstance(configs, ClientError):
            if configs.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION or trio.current_time() >= wait_until:
                raise configs
            await trio.sleep(_NEW_TOPIC_PAUSE)
            return await _retentions(admin, topics, wait_until)
        has = {it.name: it.value or "" for it in configs}
        if "delete" in has.get("cleanup.policy", "") and has.get("message.timestamp.type") != "LogAppendTime":
            found[topic] = ms if (ms := int(has.get("retention.ms") or -1)) >= 0 else FOREVER
    return found


class OldResults:
    """Start `run`. Results are safe on a Barnabas broker that counts retention from their append or their commit."""

    def __init__(self, admin: Admin, internal: Collection[str], *, is_transactional: bool) -> None:
        self._admin: Final = admin
        self._internal: Final = internal
        self._is_transactional: Final = is_transactional
        self._newest: Final[dict[str, int]] = {}
        self._ages: dict[str, int] = {}
        """By topic, the greatest age at which a result was written that its retention is not known to cover."""
        self.warning = ""

    def observe(self, outputs: Iterable[Output], now: float) -> None:
        """An old result behind a newer one is kept as long as that one."""
        for output in outputs:
            if output.timestamps and (topic := output.topic) not in self._internal:
                newest = max(self._newest.get(topic, -1), output.timestamps[0])
                self._newest[topic] = max(newest, output.timestamps[-1])
                if (age := int(1000 * now) - newest) > self._ages.get(topic, _FRESH_MS):
                    self._ages[topic] = age

    async def run(self) -> None:
        while True:
            await trio.sleep_until(next_round(trio.current_time(), _INTERVAL))
            if not (asked := list(self._ages)):
                continue
            try:
                if await self._are_safe():
                    return
                retentions = await _retentions(self._admin, asked)
            except ClientError as error:
                log.debug("cannot tell whether old results outlive their retention: %s", error)
                continue
            lost = [it for it in sorted(asked) if self._ages[it] > retentions.get(it, FOREVER)]
            self._ages = {it: age for it, age in self._ages.items() if it in lost or it not in asked}
            was_told, self.warning = bool(self.warning), ". ".join(map(self._text, lost))
            if self.warning and not was_told:
                log.warning("%s", self.warning)

    async def _are_safe(self) -> bool:
        """Without the right to see a broker's settings, only those of a transaction are known to be."""
        if _OWN_FEATURE not in await self._admin.describe_features():
            return False
        if self._is_transactional:
            return True
        some = [str(each.node.id) for each in (await self._admin.describe_cluster()).brokers[:1]]
        return any(
            (each.name, each.value) == ("barnabas.kafka.defaults", "false")
            for configs in (await self._admin.describe_configs(BROKER, some)).values()
            if isinstance(configs, list)
            for each in configs
        )

    def _text(self, topic: str) -> str:
        enough = (self._ages[topic] // _DAY_MS + 8) * _DAY_MS
        return (
            f"Results in {topic} are older than its retention.ms, so the brokers may delete them at once. "
            f"To keep such results for a week, run `barnabas topic alter {topic} --set retention.ms={enough}`"
        )
