"""The metadata and the rule set of a schema, which Confluent calls its data contract.

A schema that is sent without them takes those of the subject's latest version. Otherwise a producer that registers its
plain schema would remove a rule that encrypts a field. An empty object, such as `"ruleSet": {}`, removes them.

Both are kept as JSON text, as they were sent. They are compared by their meaning.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from barnabas.registry.records import Schema, SchemaVersion, as_text

Json = Any
EMPTY: Final = "{}"
SETTINGS: Final = ("defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet")
_VERSION: Final = "confluent:version"
_RULES: Final = ("migrationRules", "domainRules", "encodingRules")
_RULE_DEFAULTS: Final = {"kind": "TRANSFORM", "mode": "WRITEREAD"}


def is_metadata(found: Json) -> bool:
    """Whether the JSON has the shape of metadata."""
    if not isinstance(found, dict) or not isinstance(tags := found.get("tags") or {}, dict):
        return False
    lists = [found.get("sensitive") or [], *tags.values()]
    return isinstance(found.get("properties") or {}, dict) and all(map(_is_texts, lists))


def is_rule_set(found: Json) -> bool:
    """Whether the JSON has the shape of a rule set."""
    if not isinstance(found, dict):
        return False
    lists = [found.get(kind) or [] for kind in _RULES]
    return all(isinstance(rules, list) and all(map(_is_rule, rules)) for rules in lists)


def as_given(schema: Schema, latest: SchemaVersion | None) -> Schema:
    """The schema with only what the client sent. An empty object counts if the latest version has something."""
    before = Schema("") if latest is None else latest.schema
    metadata, rule_set = schema.metadata, schema.rule_set
    if metadata == EMPTY:
        metadata = as_text({"properties": {}}) if before.metadata else ""
    if rule_set == EMPTY:
        rule_set = as_text({"domainRules": []}) if before.rule_set else ""
    return replace(schema, metadata=metadata, rule_set=rule_set)


def inherited(schema: Schema, latest: SchemaVersion | None, config: Mapping[str, Any]) -> Schema:
    """The schema with the contract that it gets as the next version."""
    if latest is not None:
        metadata = schema.metadata or _without_version(latest.schema.metadata)
        schema = replace(schema, metadata=metadata, rule_set=schema.rule_set or latest.schema.rule_set)
    metadata, rule_set = schema.metadata, schema.rule_set
    if (layers := _layers(config, "Metadata", metadata)) and all(map(is_metadata, layers)):
        metadata = as_text(_merged_metadata(layers))
    if (layers := _layers(config, "RuleSet", rule_set)) and all(map(is_rule_set, layers)):
        rule_set = as_text(_merged_rules(layers))
    return replace(schema, metadata=metadata, rule_set=rule_set)


def has_rule(schema: Schema, type: str) -> bool:
    """Whether the schema has a rule of this type, such as ENCRYPT."""
    rules = _rules(schema.rule_set)
    return isinstance(rules, dict) and any(rule.get("type") == type for kind in _RULES for rule in rules.get(kind, ()))


def has_version(schema: Schema) -> bool:
    """Whether its metadata states the number of its version."""
    return schema.property(_VERSION) is not None


def with_version(schema: Schema, version: int) -> Schema:
    found = json.loads(schema.metadata or EMPTY)
    layers = [found if is_metadata(found) else {}, {"properties": {_VERSION: str(version)}}]
    return replace(schema, metadata=as_text(_merged_metadata(layers)))


def has_contract_of(known: SchemaVersion, wanted: Schema) -> bool:
    """Whether the two have the same metadata and rules. Either may leave out the number of the version."""
    if (known.schema.metadata, known.schema.rule_set) == (wanted.metadata, wanted.rule_set):
        return True
    if _rules(known.schema.rule_set) != _rules(wanted.rule_set):
        return False
    if not has_version(wanted) and not has_version(known.schema):
        return bool(_metadata(known.schema.metadata) == _metadata(wanted.metadata))
    if has_version(wanted) and str(wanted.property(_VERSION)) != str(known.schema.property(_VERSION) or known.version):
        return False
    one, other = (_metadata(_without_version(each.metadata) or EMPTY) for each in (known.schema, wanted))
    return bool(one == other)


def _is_texts(found: Json) -> bool:
    return isinstance(found, list) and all(isinstance(each, str) for each in found)


def _is_rule(found: Json) -> bool:
    return (
        isinstance(found, dict) and _is_texts(found.get("tags") or []) and isinstance(found.get("params") or {}, dict)
    )


def _without_version(metadata: str) -> str:
    if Schema("", metadata=metadata).property(_VERSION) is None:
        return metadata
    found = json.loads(metadata)
    del found["properties"][_VERSION]
    return as_text(_filled(found))


def _layers(config: Mapping[str, Any], what: str, own: str) -> list[Json]:
    """The default, the schema's own and the override. Empty if the subject has neither a default nor an override."""
    default, override = config.get(f"default{what}"), config.get(f"override{what}")
    return [default or {}, json.loads(own or EMPTY), override or {}] if default or override else []


def _merged_metadata(layers: list[Json]) -> dict[str, Json]:
    found: dict[str, Json] = {
        part: {name: value for each in layers for name, value in (each.get(part) or {}).items()}
        for part in ("tags", "properties")
    }
    return _filled({**found, "sensitive": sorted({name for each in layers for name in each.get("sensitive") or ()})})


def _merged_rules(layers: list[Json]) -> dict[str, Json]:
    """A rule replaces the rules of the same name in the layers before."""
    found: dict[str, Json] = {}
    for each in layers:
        for kind in _RULES:
            names = [rule.get("name") for rule in each.get(kind) or ()]
            found[kind] = [rule for rule in found.get(kind, ()) if rule.get("name") not in names]
            found[kind] += each.get(kind) or ()
        found["enableAt"] = each.get("enableAt") or found.get("enableAt")
    return _filled(found)


def _metadata(text: str) -> Json:
    """Its meaning: the order of tags does not count, and neither do empty parts."""
    if not text or not is_metadata(found := json.loads(text)):
        return text
    tags = {path: set(each) for path, each in (found.get("tags") or {}).items()}
    parts = {
        "tags": tags,
        "properties": _texts(found.get("properties")),
        "sensitive": set(found.get("sensitive") or ()),
    }
    return _filled({**found, **parts})


def _rules(text: str) -> Json:
    """Its meaning: clients differ in whether they send the fields that have their default values."""
    if not text or not is_rule_set(found := json.loads(text)):
        return text
    return _filled({**found, **{kind: [_rule(each) for each in found.get(kind) or ()] for kind in _RULES}})


def _rule(rule: dict[str, Json]) -> dict[str, Json]:
    return _RULE_DEFAULTS | _filled({**rule, "tags": set(rule.get("tags") or ()), "params": _texts(rule.get("params"))})


def _texts(found: Json) -> dict[str, str]:
    return {name: each if isinstance(each, str) else json.dumps(each) for name, each in (found or {}).items()}


def _filled(found: dict[str, Json]) -> dict[str, Json]:
    return {name: value for name, value in found.items() if value}
