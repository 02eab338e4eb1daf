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
        '{"name": "a", "config": {@, "name": "a", "on": true}}',
        "curl -X PUT 127.0.0.1/connectors/a/config \\\r\n -H 'Accept: */*' -d '{@}' | jq",
    ],
)
def test_each_shape_gives_the_same_settings(text):
    found = read_pasted(text.replace("@", SETTINGS))
    assert found.config == {"name": "a", "connector.class": "C", "n": "1.10", "on": "true", "url": "x://h/*,}#"}
    assert found.warnings == []


@pytest.mark.parametrize(
    "text",
    [
        '{"a": "sesame"\n ^"b": 1}',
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
    assert len(read_pasted(text.replace("@", SETTINGS)).warnings) == 3
    assert len(unused_notes({"transforms.a.type": "T", "key.converter.schemas.enable": "false"})) == 2


def test_an_untouched_form_changes_nothing():
    config = {"name": "a", "connector.class": "C", "empty": "", "lines": " a\rb\n", "url": "x://u:p@h", "token": "t"}
    config |= {"transforms": "a, a.b", "transforms.a.b.type": "T", "transforms.c.x": "1", "x.with.salt.s": "c"}
    config |= {"predicates": "hasToken", "predicates.hasToken.type": "P"}
    inputs = Inputs(Draft(config, {}, []))
    sent = [(field.name, "" if field.kind == "password" else field.default) for field in inputs.fields([])]
    assert inputs.read(Form(sent)) == (config, None)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('{"name": "a",\n  // sesame\n"config": {@}}', "no comments"),
        ('{"name": "a", "config": {@,\n  "n": "sesame"}}', "given twice"),
        ('{"name": "a", "config": {@},\n  "config": {@}}', "given twice"),
        ('{"config": {@, "topics": "b"},\n  "topics": "sesame"}', 'belongs inside "config"'),
        ('{"config": {@, "name": "b"},\n  "name": "a"}', "two different names"),
    ],
)
def test_the_command_and_the_console_refuse_the_same_files(tmp_path, text, reason):
    (path := tmp_path / "c.json").write_text(text := text.replace("@", SETTINGS))
    with pytest.raises(json.JSONDecodeError, match=reason) as pasted:
        read_pasted(text)
    with pytest.raises(ValueError, match=reason) as from_file:
        read_connector_file(path)
    assert (pasted.value.lineno, pasted.value.colno) == (2, 3)
    assert str(from_file.value) == f"{path}, line 2, column 3: {pasted.value.msg}"


def test_the_command_and_the_console_read_the_same_settings(tmp_path):
    lists = '"topics.exclude": "a", "topics.exclude": "b", "x": null'
    text = f'{{"name": "c", "tasks": [], "initial_state": "paused", "config": {{{SETTINGS}, {lists}}}}}'
    (path := tmp_path / "c.json").write_text(text, "utf-8-sig")
    found = read_connector_file(path)
    assert found == read_pasted(text)
    assert (found.config["topics.exclude"], found.config["n"], found.initial_state) == ("a,b", "1.10", "PAUSED")
