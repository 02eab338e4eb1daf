"""A file beside other teams, connectors and the registry's contexts."""

import json
import re
from unittest.mock import AsyncMock

import pytest
import trio

from barnabas.client.errors import BrokerError
from barnabas.operations.api import InvalidInput, apply_file, export_yaml
from barnabas.operations.declared.applying import ApplyFailed
from barnabas.operations.errors import OperationError
from barnabas.protocol.errors import ErrorCode
from tests.unit.operations.declared.model import Model


@pytest.fixture
def model(monkeypatch):
    return Model(monkeypatch)


@pytest.fixture
def apply(model, tmp_path):
    def apply(text):
        (tmp_path / "f").write_text(text)
        return trio.run(lambda: apply_file(model.platform, tmp_path / "f", delete=True))

    return apply


def record(name, kind):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": "f", "type": kind}]})


@pytest.mark.parametrize("entry", ["x, a.b", "x a.*", "|\n x\n a.b", r"'a\..*'", "^a.*", "a.?", "'(x|a.b)'"])
def test_a_misspelled_ignore_deletes_nothing(model, apply, entry):
    model.partitions["a.b"] = 1
    with pytest.raises(ApplyFailed, match=r"(?s)line 3: ignore .* would delete the topic a\.b"):
        apply(f"scope: a*\ntopics: {{}}\nignore: {entry}")
    assert apply("scope: a*\ntopics: {}\nignore: ['CN=a, O=b', a.b.*]").steps.old_topics == ["a.b"]


def test_topics_and_subjects_stay_as_long_as_their_connector(model, apply):
    model.platform.connect.topics = AsyncMock(return_value=["table"])
    connectors = """connectors:
      source: {config: {connector.class: MirrorSourceConnector, topics: '.*'}}
      sink: {config: {connector.class: C, topics: 'x, in', errors.deadletterqueue.topic.name: dead}}"""
    schema = "{type: json, text: '{}'}"
    apply(f"{connectors}\nschemas: {{table-value: {schema}, spared-key: {schema}, old-value: {schema}}}")
    model.partitions |= dict.fromkeys(["table", "in", "dead", "old", "default_ksql_processing_log"], 1)
    rest = "scope: '*'\nignore: spared\ntopics: {}\nschemas: {}\n"
    steps = apply(rest + connectors).steps
    assert (steps.old_topics, steps.old_subjects) == (["old"], ["old-value"])
    steps = apply(rest + "connectors: {}").steps
    assert (steps.old_topics, steps.old_subjects) == (["dead", "in", "table"], ["table-value"])


def test_a_team_denies_a_service_only_its_own_names(apply):
    text = "scope: [pay.*, p]\nusers: {barnabas-sql: {acls: {deny: all, topic: '%s'}}}"
    for name in "*", "shop", "p*":
        with pytest.raises(InvalidInput, match=r"line 2: .* is outside the scope"):
            apply(text % name)
    assert len(apply(text % "pay.*").changes) == 1


@pytest.mark.parametrize("spelling", ["a", ":.c:a"])
def test_references_in_a_context(model, apply, spelling):
    schemas = {name: {"type": "avro", "text": record(name, "int")} for name in ("a", "b")} | {
        ":.c:b": {"type": "avro", "text": record("B", "A"), "references": {"name": "A", "subject": spelling}},
        ":.c:a": {"type": "avro", "text": record("A", "int")},
    }
    apply(json.dumps({"schemas": schemas}))
    assert apply(trio.run(export_yaml, model.platform)).changes == []
    assert apply("scope: ':.c:a'\nschemas: {}").changes == []
    assert apply("scope: ':.c:*'\nschemas: {}").steps.old_subjects == [":.c:b", ":.c:a"]


def test_a_level_needs_no_schema(apply):
    assert [len(apply("schemas: {s: {compatibility: full}}").changes) for _ in range(2)] == [1, 0]


def test_a_removed_setting_shows_its_value(apply):
    apply("topics: {t: {partitions: 1, config: {retention.ms: -1}}}")
    assert [each.text for each in apply("topics: {t: {}}").changes] == ["remove retention.ms (was -1)"]


def test_a_setting_that_deletes_records_gets_a_note(apply):
    plans = [apply(f"topics: {{t: {{partitions: 1, config: {{retention.ms: {ms}}}}}}}") for ms in (5, 9, 7)]
    assert ["deletes the records" in str(each.notes) for each in plans] == [False, False, True]


def test_a_variable_never_passes_to_another_user(model):
    owners = {}
    for name in "a_b", "a.b", "a-b":
        model.passwords[name, "SCRAM-SHA-512"] = name
        for user, variable in re.findall(r"(\S+):\n +password: (.*)", trio.run(export_yaml, model.platform)):
            assert owners.setdefault(variable, user) == user
    assert len(set(owners.values())) == 3


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("url", "https://s3cret@host.invalid/"),
        ("url", "jdbc:oracle:thin:scott/s3cret@host.invalid"),
        ("body", '{"api_key": "s3cret"}'),
        ("keyfile", "-----BEGIN PRIVATE KEY-----s3cret"),
        ("http.headers", "Authorization: Bearer s3cret"),
        ("gcs.credentials.json", "s3cret"),
        ("separator", "\n"),
    ],
)
def test_an_export_has_no_secret_and_changes_nothing(model, apply, key, value):
    apply(json.dumps({"connectors": {"c": {"config": {"connector.class": "C", key: value}}}}))
    model.partitions["_left-out"] = 1
    text = trio.run(export_yaml, model.platform)
    assert "s3cret" not in text
    assert apply(text).changes == []


def test_an_export_without_rights_says_what_to_do(model):
    model.describe_users = AsyncMock(side_effect=BrokerError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "the users"))
    with pytest.raises(OperationError, match=r"may not see the users.*--only"):
        trio.run(export_yaml, model.platform)


def test_new_topics_whose_names_collide_are_refused(model, apply):
    with pytest.raises(ApplyFailed, match=r"a_b: it collides with a\.b"):
        apply("scope: a*\ntopics: {a.b: {}, a_b: {}}")
    assert "a.b" not in model.partitions


def test_the_plan_names_the_settings_that_go_with_a_level(model, apply):
    trio.run(model.platform.registry.set_config, {"compatibility": "FULL", "normalize": True}, "a-value")
    plan = apply("scope: a*\nschemas: {a-value: {compatibility: DEFAULT}}")
    assert [it.text for it in plan.changes] == ["set compatibility=DEFAULT (was FULL)", "remove normalize (was true)"]
