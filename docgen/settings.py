"""The reference of the settings of nodes, topics and groups, from the definitions that nodes check values against."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from barnabas.metadata.group_configs import GroupConfig, group_configs
from barnabas.metadata.topic_configs import TopicConfig, topic_configs
from barnabas.runtime.settings.definitions import Definition, node_definitions, value_text
from barnabas.server.configs.node_configs import FACTORS, dynamic_broker_configs
from barnabas.server.configs.reconfiguration import OF_CLUSTER, is_listeners
from barnabas.server.configs.throttle_rates import RATES
from docgen import markdown, without_effect
from docgen.markdown import code
from docgen.topic_meanings import MEANINGS

_FACTS: Final = ["setting", "type", "default", "legal values"]
_IN_WORDS: Final[Mapping[str | None, str]] = {"non-null string": "", "text in requests": "at most 32767 bytes"}
_REPLICAS: Final = "../operate/reliability.md#replicas"
_DEFAULTS_IN_WORDS: Final = {
    **dict.fromkeys(FACTORS, f"[up to `3`]({_REPLICAS})"),
    **dict.fromkeys(
        ("min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"),
        f"[`2` for three replicas]({_REPLICAS})",
    ),
    "offsets.retention.minutes": "[no limit](differences.md#safer-defaults)",
}
_PER_LISTENER: Final = ("ssl.key", "ssl.trust")

_OF_NODES: Final = """\
Brokers and controllers take these settings from [their file](../operate/nodes.md), from environment variables or from
`--override`. [Where a setting belongs](../operate/deploy.md#where-a-setting-belongs) says which nodes need which. The
schema registry has [its own settings](schema-registry.md#settings).

The column "changes" says how you can change a setting:

| changes | how |
|---|---|
| at restart | edit the node's file, and restart the node |
| live | also with [`barnabas config alter broker`](../operate/administer.md#settings), for one broker or for all |
| live, one broker | the same, but only for a broker that you name by its id |
| live, all brokers | the same, but only for the broker `default` |
| live, one listener | the same, for one broker, with the prefix `listener.name.LISTENER.` |"""

_OF_TOPICS: Final = """\
Every setting of a topic can change while the cluster runs:

```sh
barnabas topic alter orders --set retention.ms=86400000
```

If a topic does not set a value, the first [node setting](node-settings.md) in the last column that is set applies.
[Retention and compaction](../operate/retention.md) is the guide to the settings that you will change most often."""

_OF_GROUPS: Final = """\
Every setting of a group can change while the cluster runs:

```sh
barnabas config alter group billing --set consumer.session.timeout.ms=60000
```

If a group does not set a value, the [node setting](node-settings.md) in the last column applies. The settings mean the
same as in Apache Kafka. `consumer.*` applies to groups of the new protocol (KIP-848), `share.*` and
`errors.deadletterqueue.*` to share groups, and `streams.*` to streams groups. Members of a classic group choose their
own timeouts."""


def node_page() -> str:
    definitions = dict(sorted(node_definitions().items()))
    effective = [each for name, each in definitions.items() if without_effect.of_node(name) is None]
    own = [[*_node_row(each), each.meaning] for each in effective if each.meaning]
    return markdown.page(
        "Broker and controller configuration",
        "the definitions in `server/settings/`",
        _OF_NODES,
        "## Settings that Barnabas adds",
        markdown.table([*_FACTS, "changes", "meaning"], own),
        "## Settings of Apache Kafka",
        "These mean the same as in Apache Kafka, whose documentation explains them. Barnabas refuses a few\n"
        "[values that cannot work](differences.md#settings-that-cannot-work).",
        markdown.table([*_FACTS, "changes"], [_node_row(each) for each in effective if not each.meaning]),
        "## Throttles",
        "These limit [moves of replicas](../operate/partitions.md), in bytes per second. Set them with\n"
        "`barnabas config alter broker`, because they have no effect in a node's file.",
        "\n".join(f"- {code(name)}" for name in RATES),
        *_without_effect({name: _node_facts(each) for name, each in definitions.items()}, without_effect.of_node),
    )


def topic_page() -> str:
    configs = topic_configs()
    facts = {name: _facts(name, each.type, each.default, _legal_for_topic(each)) for name, each in configs.items()}
    sections = []
    for title, meanings in MEANINGS.items():
        rows = [
            [code(name), meaning, *facts[name][1:], _names(synonym for synonym, _ in configs[name].synonyms)]
            for name, meaning in meanings.items()
        ]
        sections += [f"## {title}", markdown.table(["setting", "meaning", *_FACTS[1:], "node settings"], rows)]
    return markdown.page(
        "Topic configuration",
        "the definitions in `topic_settings/schema/`, and from `docgen/topic_meanings.py`",
        _OF_TOPICS,
        *sections,
        *_without_effect(facts, without_effect.of_topic),
    )


def group_page() -> str:
    configs = group_configs()
    facts = {name: _facts(name, each.type, each.default, _legal_for_group(each)) for name, each in configs.items()}
    rows = [[*facts[name], _names([each.synonym] if each.synonym else [])] for name, each in configs.items()]
    return markdown.page(
        "Group configuration",
        "the definitions in `metadata/schema/`",
        _OF_GROUPS,
        markdown.table([*_FACTS, "node setting"], rows),
    )


def changes(name: str) -> str:
    """How a setting of a node can be changed, in the words of the page's legend."""
    if name not in dynamic_broker_configs() or name in without_effect.ONLY_AT_START:
        return "live, one listener" if name.startswith(_PER_LISTENER) else "at restart"
    if name in OF_CLUSTER:
        return "live, all brokers"
    return "live, one broker" if is_listeners(name) else "live"


def _without_effect(facts: Mapping[str, list[str]], reason_for: Callable[[str], str | None]) -> Iterator[str]:
    yield "## Settings without effect"
    yield "Barnabas knows these names, so that settings written for Apache Kafka load, but it does not act on them."
    reasons = {name: reason for name in facts if (reason := reason_for(name))}
    yield markdown.table(
        [*_FACTS, "why"], [[*facts[name], reasons[name]] for name in sorted(reasons, key=reasons.__getitem__)]
    )


def _node_row(definition: Definition) -> list[str]:
    return [*_node_facts(definition), changes(definition.name)]


def _node_facts(definition: Definition) -> list[str]:
    default = value_text(definition.default)
    return _facts(definition.name, definition.type, default and default.removeprefix("class "), legal(definition.valid))


def _facts(name: str, kind: str, default: str | None, legal_values: str) -> list[str]:
    return [
        code(name),
        kind.lower(),
        _DEFAULTS_IN_WORDS.get(name) or ("none" if default is None else code(default) if default else "empty"),
        legal_values,
    ]


def _legal_for_topic(config: TopicConfig) -> str:
    return "`PARTITION:BROKER,...` or `*`" if config.throttled_replicas else legal(config.valid)


def _legal_for_group(config: GroupConfig) -> str:
    if config.lowest and config.highest:
        limits = f"{code(config.lowest)} to {code(config.highest)}"
    elif config.highest:
        limits = f"{legal(config.valid)}, and at most {code(config.highest)}"
    else:
        limits = legal(config.valid) or markdown.prose(config.expected)
    return f"{limits}, and more than {code(config.above)}" if config.above else limits


def legal(valid: str | None) -> str:
    """Kafka's notation for the legal values, in words: `[1,...]` is "at least 1"."""
    text = re.sub(r"\[([-\d.]+),\.\.\.\]", r"at least \1", _IN_WORDS.get(valid, valid or ""))
    text = re.sub(r"\[([-\d.]+),\.\.\.,([-\d.]+)\]", r"\1 to \2", text)
    return re.sub(r"\[(.*)\]", lambda choices: _names(choices[1].split(", ")), text)


def _names(names: Iterable[str]) -> str:
    return ", ".join(map(code, names))
