"""Metadata, rule sets and references: what a new version keeps, and what a request finds."""

from __future__ import annotations

import json

import pytest

from tests.support.registry.memory_registry import MemoryRegistry

RULE = {"name": "hide", "type": "ENCRYPT", "tags": ["PII", "A"]}
CONTRACT = {"metadata": {"properties": {"team": "post"}}, "ruleSet": {"domainRules": [RULE]}}
LATEST = "GET /subjects/s/versions/latest"


def record(*names, type="int", name="R"):
    fields = [{"name": each, "type": type, **({"default": 0} if type == "int" else {})} for each in names]
    return json.dumps({"type": "record", "name": name, "fields": fields})


def using(subject, version=1):
    return {"schema": record("a", type="L"), "references": [{"name": "L", "subject": subject, "version": version}]}


async def test_a_plain_schema_finds_and_keeps_the_contract():
    registry = MemoryRegistry()
    id = await registry.register("s", record("a"), **CONTRACT)
    assert (await registry("POST /subjects/s", {"schema": record("a")}))["id"] == id
    assert await registry.register("s", record("a")) == id
    await registry.register("s", record("a", "b"))
    assert (await registry(LATEST)).items() >= {**CONTRACT, "version": 2}.items()
    await registry.register("s", record("a", "b"), metadata={"properties": {"team": "mail"}})
    assert (await registry(LATEST)).items() >= {"ruleSet": CONTRACT["ruleSet"], "version": 3}.items()


async def test_rules_are_added_without_a_schema_and_removed_with_an_empty_object():
    registry = MemoryRegistry()
    id = await registry.register("s", record("a"), ruleSet={}, metadata={})
    await registry("POST /subjects/s/versions", CONTRACT)
    assert (await registry(LATEST)).items() >= {**CONTRACT, "version": 2}.items()
    assert await registry.register("s", record("a")) == id
    for _ in range(2):
        await registry.register("s", record("a"), ruleSet={})
        assert (await registry(LATEST)).items() >= {**CONTRACT, "ruleSet": {"domainRules": []}, "version": 3}.items()


async def test_a_contract_in_another_spelling_is_found():
    registry = MemoryRegistry()
    id = await registry.register("s", record("a"), **CONTRACT)
    rule = {**RULE, "tags": ["A", "PII"], "kind": "TRANSFORM", "mode": "WRITEREAD", "disabled": False, "doc": None}
    other = {"metadata": {**CONTRACT["metadata"], "tags": {}}, "ruleSet": {"migrationRules": [], "domainRules": [rule]}}
    assert await registry.register("s", record("a"), **other) == id
    assert await registry.register("s", record("a"), ruleSet={"domainRules": [{**RULE, "disabled": True}]}) != id


async def test_defaults_and_overrides_of_the_subject():
    registry, check = MemoryRegistry(), {"name": "check", "type": "CEL"}
    await registry.register("s", record("a"))
    defaults = {"defaultMetadata": {"properties": {"team": "none", "level": "1"}}}
    await registry("PUT /config/s", {**defaults, "overrideRuleSet": CONTRACT["ruleSet"]})
    rules = {"domainRules": [{**RULE, "disabled": True}, check]}
    id = await registry.register("s", record("a"), metadata=CONTRACT["metadata"], ruleSet=rules)
    found = await registry(LATEST)
    assert found["metadata"] == {"properties": {"team": "post", "level": "1"}}
    assert found["ruleSet"] == {"domainRules": [check, RULE]}
    assert await registry.register("s", record("a")) == id


async def test_the_version_in_the_metadata_counts_on():
    registry = MemoryRegistry()
    first = await registry.register("s", record("a"), version=-1)
    await registry.register("s", record("a", "b"))
    assert (await registry(LATEST))["metadata"] == {"properties": {"confluent:version": "2"}}
    assert await registry.register("s", record("a")) == first
    for _ in range(2):
        await registry.register("s", record("a"), version=-1)
        assert (await registry(LATEST))["version"] == 3


async def test_an_import_inherits_nothing():
    registry = MemoryRegistry()
    await registry("PUT /mode/s", {"mode": "IMPORT"})
    await registry.register("s", record("a"), id=5, version=1, **CONTRACT)
    await registry.register("s", record("a-b"), id=6, version=2)
    assert "ruleSet" not in await registry(LATEST)


@pytest.mark.parametrize("wrong", [{"metadata": "x"}, {"metadata": {"tags": ["a"]}}, {"ruleSet": {"domainRules": [1]}}])
async def test_a_damaged_contract_is_refused_before_it_is_stored(wrong):
    registry = MemoryRegistry()
    assert (await registry.refused("POST /subjects/s/versions", {"schema": record(), **wrong}))[0] == 422
    assert registry.log.records == []


async def test_version_minus_one_is_the_latest_at_that_time():
    registry = MemoryRegistry()
    for version in (1, 2):
        await registry.register("label", record(*"ab"[:version], name="L"))
        found = await registry("POST /subjects/s/versions", using("label", -1))
        assert (found["version"], found["references"][0]["version"]) == (version, version)
        assert (await registry("POST /subjects/s", using("label", -1)))["id"] == found["id"]
    assert (await registry.refused("DELETE /subjects/label"))[0] == 42206
    assert (await registry.refused("POST /subjects/s/versions", using("nothing", -1)))[0] == 42201


async def test_a_verdict_follows_what_a_reference_contains_now():
    registry, check = MemoryRegistry(), "POST /compatibility/subjects/s/versions/latest"
    for subject in ("one", "other"):
        await registry.register(subject, record("a", type="string", name="L"))
    await registry("POST /subjects/s/versions", using("one"))
    assert await registry(check, using("other")) == {"is_compatible": True}
    for query in ("", "?permanent=true"):
        await registry(f"DELETE /subjects/other{query}")
        assert (await registry.refused("POST /subjects/t/versions", using("other")))[0] == 42201
    await registry.register("other", record("a", type="boolean", name="L"))
    assert await registry(check, using("other")) == {"is_compatible": False}
