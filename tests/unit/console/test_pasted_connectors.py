"""A connector's JSON, as people copy it."""

import json

import pytest

from barnabas.connect.connector_files import read_connector_file
from barnabas.console.connectors.drafts import Draft
from barnabas.console.connectors.form import Inputs, unused_notes
from barnabas.console.connectors.pasted import read_pasted
from barnabas.console.frame import Form

SETTINGS = '"connector.class": "C", "n": 1.10, "on": true, "url": "x://h/*,}#"'


@pytest.mark.parametrize(
    "text",
    [
        '{"name": "a", @}',
        '{"name": "a", "config": {@}}',
        '\ufeff{"name": "a", // it\'s "a\n\xa0"config": {@, /* last */},}',
        "curl -X PUT 127.0.0.1/connectors/a/config \\\r\n -H 'Accept: */*' -d '{@}' | jq",
    ],
)
def test_each_shape_gives_the_same_settings(text):
    found = read_pasted(text.replace("@", SETTINGS))
    assert found.config == {"name": "a", "connector.class": "C", "n": "1.10", "on": "true", "url": "x://h/*,}#"}
    assert found.notes == []


@pytest.mark.parametrize(
    "text",
    [
        '{/* c */ "a": "sesame"\n ^"b": 1}',
        '{@, ^"n": "sesame"}',
        '{"config": {@}, ^"topics": "sesame"}',
        '{"config": {@, ^"topics": ["sesame"]}}',
        '{^"name": "a", "config": {@, "name": "b"}}',
        '{"config": {@}, ^"initial_state": "sesame"}',
        '{@, ^"a": "\\u0000"}',
        "{@} ^{@}",
        "^[{@}]",
        "^{}",
        "curl -d '{@ ^sesame}'",
        "^curl -d '{@, \"a\": \"'$X'\"}'",
        "^curl -d '{@}'\ncurl -d '{@}'",
    ],
)
def test_a_mistake_has_its_position_and_no_value(text):
    text = text.replace("@", SETTINGS)
    with pytest.raises(json.JSONDecodeError) as raised:
        read_pasted(text.replace("^", ""))
    assert raised.value.pos == text.index("^")
    assert "sesame" not in str(raised.value)


def test_all_that_is_left_out_or_unused_is_named():
    text = '{"config": {@, "a": null, "_comment": "1", "_comment": "2"}, "tasks": [{"task": 0}, {"task": 1}]}'
    assert len(read_pasted(text.replace("@", SETTINGS)).notes) == 3
    assert len(unused_notes({"transforms.a.type": "T", "key.converter.schemas.enable": "false"})) == 2


def test_an_untouched_form_changes_nothing():
    config = {"name": "a", "connector.class": "C", "empty": "", "lines": " a\rb\n", "url": "x://u:p@h", "token": "t"}
    config |= {"transforms": "a, a.b", "transforms.a.b.type": "T", "transforms.c.x": "1", "x.with.salt.s": "c"}
    config |= {"predicates": "hasToken", "predicates.hasToken.type": "P"}
    inputs = Inputs(Draft(config, {}, []))
    sent = [(field.name, "" if field.kind == "password" else field.default) for field in inputs.fields([])]
    assert inputs.read(Form(sent)) == (config, None)


def test_a_file_names_its_settings_without_effect(tmp_path):
    (path := tmp_path / "c.json").write_text('{"name": "c", "tasks": [], "topics": "a", "config": {"x": 1, "x": 2}}')
    found = read_connector_file(path)
    assert found.config == {"name": "c", "x": "2"}
    assert [each.split()[0] for each in found.warnings] == ["x", "topics"]
