"""Refuses to take over a topic if the resource's first step would delete records.

A resource has the topic's whole configuration, and its author may not know what the topic has. So the topic must first
keep at least what it keeps now. Later changes of the resource are meant, and apply.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from barnabas.client.admin import BROKER, Admin
from barnabas.client.errors import BrokerError, ClientError
from barnabas.metadata.topic_configs import BrokerConfigs, effective_config, effective_value
from barnabas.operations.declared.topic_plans import TopicPlan, WantedTopic
from barnabas.operations.declared.topics import plan_topics
from barnabas.protocol.errors import WireError

_POLICY: Final = "cleanup.policy"
_TIERED: Final = "remote.storage.enable"
_LIMITS: Final = {
    "retention.ms": "delete",
    "retention.bytes": "delete",
    "min.compaction.lag.ms": "compact",
    "delete.retention.ms": "compact",
}
"""Each with the policy under which it applies. Local retention is none of them: it deletes only what the bucket has."""


@dataclass(frozen=True, slots=True)
class KeptTopic(WantedTopic):
    is_takeover: bool = False
    """Whether the resource has never been in effect."""


async def plan_kept_topics(admin: Admin, wanted: Sequence[KeptTopic]) -> dict[str, TopicPlan]:
    """Like `plan_topics`. A takeover that would delete records changes nothing. Raises ClientError."""
    plans = await plan_topics(admin, wanted)
    first = [(each, plan.real) for each in wanted if each.is_takeover and (plan := plans[each.name]).config]
    if first:
        brokers = await _broker_configs(admin)
        for each, real in first:
            if real is not None and (reason := reason_refused(real.config, each.config, brokers)):
                plans[each.name] = TopicPlan(each, real, refusals=[reason])
    return plans


def reason_refused(before: Mapping[str, str], after: Mapping[str, str], brokers: BrokerConfigs) -> str | None:
    """Why a takeover may not replace a topic's own settings with `after`. Omitted ones come from the brokers."""
    try:
        old, new = _kept(before, brokers), _kept(after, brokers)
    except WireError as error:
        return error.message
    causes = [
        name if name == _TIERED or _applies(name, before, brokers) else _POLICY for name in old if new[name] < old[name]
    ]
    changes = [
        f"{name} goes from {effective_config(name, before, brokers).value or 'none'} to "
        f"{effective_config(name, after, brokers).value}"
        for name in dict.fromkeys(causes)
    ]
    if not changes:
        return None
    return (
        f"taking over the topic would delete records, because {' and '.join(changes)}. Put the topic's present "
        "settings into spec.config. Once the resource is ready, you can change them"
    )


def _kept(topic: Mapping[str, str], brokers: BrokerConfigs) -> dict[str, float]:
    """How much each setting lets the topic keep. A lower number keeps less."""
    kept = {_TIERED: float(effective_value(_TIERED, topic, brokers) is True)}
    for name in _LIMITS:
        limit = effective_value(name, topic, brokers)
        assert isinstance(limit, int)
        kept[name] = limit if limit >= 0 and _applies(name, topic, brokers) else math.inf
    return kept


def _applies(limit: str, topic: Mapping[str, str], brokers: BrokerConfigs) -> bool:
    policies = effective_value(_POLICY, topic, brokers)
    assert isinstance(policies, Sequence)
    return _LIMITS[limit] in policies


async def _broker_configs(admin: Admin) -> BrokerConfigs:
    running = [str(each.node.id) for each in (await admin.describe_cluster()).brokers if not each.fenced]
    if not running:
        raise ClientError("no broker is running")
    [values] = (await admin.describe_configs(BROKER, running[:1])).values()
    if isinstance(values, BrokerError):
        raise values
    own, default, static = (
        {each.name: each.value for each in values if each.source == source and each.value is not None}
        for source in ("broker", "broker default", "static")
    )
    return BrokerConfigs(own, default, static)
