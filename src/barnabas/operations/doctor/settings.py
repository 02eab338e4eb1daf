"""Finds settings under which acknowledged records can be lost, or one broker's failure stops all writes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from barnabas.client.admin import TopicDescription
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.losses import UNCLEAN_LOSS
from barnabas.operations.wording import counted, listed, named_brokers

_ENOUGH: Final = 3
"""The number of replicas for data that must not be lost."""
_NAMED: Final = 8
"""The most topics in one command. The next examination names the others."""
_BROKER_DEFAULTS: Final = {
    "default.replication.factor": 2,
    "offsets.topic.replication.factor": _ENOUGH,
    "transaction.state.log.replication.factor": _ENOUGH,
}
"""The defaults for new topics, each with its lowest safe value."""
_SHARE_STATE_CLEANUP: Final = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}


def check(seen: Examination) -> Iterator[Finding]:
    """All findings about settings. If the cluster is too small for a safer setting, the finding is only a note."""
    brokers = len(seen.snapshot.cluster.brokers)
    yield from _single_replicas(seen, brokers)
    yield from _internal_topics(seen, brokers)
    yield from _internal_cleanup(seen)
    yield from _min_isr(seen)
    yield from _unclean(seen)
    yield from _defaults(seen, brokers)
    yield from _unchecked_records(seen)


def _names(seen: Examination, has: Callable[[TopicDescription], bool]) -> list[str]:
    return [topic.name for topic in seen.snapshot.topics if has(topic)]


def _topics(names: list[str]) -> str:
    return f"topic {names[0]}" if len(names) == 1 else f"{counted(len(names), 'topic')}"


def _add_replicas(seen: Examination, names: list[str], replicas: int) -> str:
    brokers = ",".join(str(broker.node.id) for broker in seen.snapshot.cluster.brokers)
    topics = " --topic ".join(names[:_NAMED])
    return (
        f"give them more: `barnabas reassign generate --brokers {brokers} --topic {topics} --replication-factor "
        f"{replicas} > plan.json && barnabas reassign execute plan.json`"
    )


def _single_replicas(seen: Examination, brokers: int) -> Iterator[Finding]:
    names = _names(seen, lambda topic: topic.replication_factor == 1 and not topic.internal)
    if names:
        yield Finding(
            Severity.WARNING if brokers > 1 else Severity.NOTE,
            "one-replica",
            _topics(names),
            f"one replica only: {listed(names)}",
            "if their broker is lost, so are their records; while it is down, clients cannot use them",
            _add_replicas(seen, names, min(brokers, _ENOUGH))
            if brokers > 1
            else "fine for development; production needs three brokers and --replication-factor 3",
            several="topics",
        )


def _internal_topics(seen: Examination, brokers: int) -> Iterator[Finding]:
    wanted = min(_ENOUGH, brokers)
    names = _names(seen, lambda topic: topic.internal and topic.replication_factor < wanted)
    if names:
        yield Finding(
            Severity.WARNING,
            "internal-topic-replicas",
            _topics(names),
            f"fewer than {wanted} replicas of {listed(names)}",
            "they hold committed offsets and transactions: if one broker stops, its groups and transactions stop",
            f"{_add_replicas(seen, names, wanted)}; a new cluster has more with "
            "offsets.topic.replication.factor and transaction.state.log.replication.factor",
            several="topics",
        )


def _internal_cleanup(seen: Examination) -> Iterator[Finding]:
    for name in ("__consumer_offsets", "__transaction_state"):
        policy = seen.topic_configs.get(name, {}).get("cleanup.policy")
        if policy is not None and policy.strip() != "compact":
            yield Finding(
                Severity.WARNING,
                "internal-topic-cleanup",
                f"topic {name}",
                f"cleanup.policy is {policy or 'empty'}",
                "retention deletes offsets and transactions that are still in use"
                if "delete" in policy
                else "it grows for ever, and coordinators take longer and longer to load it",
                f"`barnabas topic alter {name} --config cleanup.policy=compact`",
            )
    yield from _share_state_cleanup(seen.topic_configs.get(SHARE_STATE_TOPIC, {}))


def _share_state_cleanup(configs: Mapping[str, str | None]) -> Iterator[Finding]:
    wrong = [name for name, value in _SHARE_STATE_CLEANUP.items() if (configs.get(name) or value).strip() != value]
    if wrong:
        changes = " ".join(f"--config {name}={_SHARE_STATE_CLEANUP[name]}" for name in wrong)
        yield Finding(
            Severity.WARNING,
            "internal-topic-cleanup",
            f"topic {SHARE_STATE_TOPIC}",
            listed([f"{name} is {configs[name]}" for name in wrong]),
            "compaction and retention delete acknowledgements that share groups still need",
            f"`barnabas topic alter {SHARE_STATE_TOPIC} {changes}`; the share coordinator prunes the topic itself",
        )


def _min_isr(seen: Examination) -> Iterator[Finding]:
    strict: dict[str, int] = {}
    loose: list[str] = []
    for topic in seen.snapshot.topics:
        text = seen.topic_configs.get(topic.name, {}).get("min.insync.replicas")
        replicas = topic.replication_factor
        if text is None or not text.isdecimal() or replicas < 2:
            continue
        if int(text) >= replicas:
            strict[topic.name] = replicas
        elif int(text) == 1 and replicas >= _ENOUGH:
            loose.append(topic.name)
    if strict:
        first, replicas = next(iter(strict.items()))
        yield Finding(
            Severity.WARNING,
            "min-isr-equals-replicas",
            _topics(list(strict)),
            f"min.insync.replicas is the number of replicas: {listed(strict)}",
            "as soon as one broker is down, producers with acks=all are refused",
            f"`barnabas topic alter {first} --config min.insync.replicas={replicas - 1}`"
            + ("; better, a topic of three replicas and min.insync.replicas=2" if replicas < _ENOUGH else ""),
            several="topics",
        )
    if loose:
        yield Finding(
            Severity.WARNING,
            "min-isr-one",
            _topics(loose),
            f"min.insync.replicas is 1 with {_ENOUGH} replicas or more: {listed(loose)}",
            "an acknowledged record may exist on one broker only, and be lost with it",
            f"`barnabas topic alter {' '.join(loose[:_NAMED])} --config min.insync.replicas=2`",
            several="topics",
        )


def _unclean(seen: Examination) -> Iterator[Finding]:
    name = "unclean.leader.election.enable"
    names = _names(seen, lambda topic: seen.topic_configs.get(topic.name, {}).get(name) == "true")
    if names:
        yield Finding(
            Severity.WARNING,
            "unclean-election",
            _topics(names),
            f"{name}=true: {listed(names)}",
            f"this {UNCLEAN_LOSS}",
            f"`barnabas topic alter {' '.join(names[:_NAMED])} --config {name}=false`, unless availability "
            "matters more than records",
            several="topics",
        )


def _defaults(seen: Examination, brokers: int) -> Iterator[Finding]:
    if brokers < 2:
        return
    for name, least in _BROKER_DEFAULTS.items():
        wanted = min(least, brokers)
        low = {broker: value for broker, value in _numbers(seen.broker_configs, name).items() if value < wanted}
        if low:
            yield Finding(
                Severity.NOTE,
                "default-replicas",
                named_brokers(low),
                f"{name} is {min(low.values())}",
                "new topics get fewer replicas than this cluster could give them",
                f"set {name}={wanted} in the nodes' properties files, or use --replication-factor for each topic",
                several="brokers",
            )


def _unchecked_records(seen: Examination) -> Iterator[Finding]:
    name = "barnabas.record.validation"
    brokers = [int(broker) for broker, settings in seen.broker_configs.items() if settings.get(name) == "batch"]
    if brokers:
        yield Finding(
            Severity.NOTE,
            "unchecked-records",
            named_brokers(brokers),
            f"{name} is batch",
            "a faulty producer can store records that no consumer can read",
            "remove the setting from their properties files",
            several="brokers",
        )


def _numbers(configs: Mapping[str, Mapping[str, str | None]], name: str) -> dict[int, int]:
    values = {int(broker): settings.get(name) for broker, settings in configs.items()}
    return {broker: int(text) for broker, text in values.items() if text is not None and text.isdecimal()}
