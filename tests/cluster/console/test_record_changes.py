"""Producing, tailing and replaying records, and hiding them."""

from __future__ import annotations

import html
import json
import re
import shlex

import pytest

from barnabas.cli.records.record_lines import parse_json
from barnabas.client.blocking import Admin
from barnabas.console.records import dead_letters, tail
from barnabas.operations.records import encoding
from tests.support.console.browser import MARKUP, Browser
from tests.support.console.records import BIG, ORDER, avro_order, dead_letter, new_topic, patient, register, write
from tests.support.console.running import running_console
from tests.support.waiting import eventually

pytestmark = pytest.mark.usefixtures(patient.__name__)


def form_values(page):
    """What a browser would send for the produce form as it is."""
    values = dict(re.findall(r'<input type="(?:text|number)" id="\S+" name="(\w+)"[^>]*? value="([^"]*)"', page.html))
    values |= re.findall(r'(?s)<textarea id="\S+" name="(\w+)"[^>]*>\n(.*?)</textarea>', page.html)
    values |= re.findall(r'<select id="\S+" name="(\w+)".*?<option value="([^"]*)" selected', page.html)
    return {name: html.unescape(value).replace("\n", "\r\n") for name, value in values.items()}


def parts(record):
    return record.key, record.value, list(record.headers)


def events(response):
    return (json.loads(line[5:]) for line in response.iter_lines() if line.startswith("data:"))


def test_a_record_is_written_as_the_command_would(console, kafka):
    topic = new_topic(kafka.bootstrap, 2)
    preview = console.preview(
        "record-produce", topic=topic, key=MARKUP, value="a\r\nb", headers="h=x=y\r\n\r\nh=", partition="1"
    )
    assert kafka.records(topic) == []
    assert "offset 0 of partition 1" in console.agree(preview).text
    [record] = kafka.records(topic)
    assert parts(record) == (MARKUP.encode(), b"a\nb", [("h", b"x=y"), ("h", b"")])
    assert parts(parse_json(shlex.split(preview.commands[0])[2].encode())) == parts(record)


def test_a_tombstone_asks_for_the_name(console, kafka):
    topic = new_topic(kafka.bootstrap)
    console.act("record-produce", status=400, topic=topic, key="k", value_format="null")
    console.act("record-produce", topic, topic=topic, key="k", value_format="null")
    assert [parts(each) for each in kafka.records(topic)] == [(b"k", None, [])]


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"value": "{", "value_format": "json"}, "not JSON"),
        ({"value": "xy", "value_format": "hex"}, "not hex"),
        ({"value": "v", "value_format": "null"}, "Clear the value"),
        ({"value": "1", "value_format": "schema"}, "Register one first"),
        ({"value": "1", "value_format": "pickle"}, "Choose one"),
        ({"headers": "plain"}, "not name=value"),
        ({"headers": '{"name": 1}'}, "is not like"),
        ({"partition": "1"}, "at most 0"),
    ],
)
def test_a_wrong_record_is_refused_in_its_form(console, kafka, fields, why):
    assert why in console.preview("record-produce", 400, topic=new_topic(kafka.bootstrap), **fields).text


def test_a_copy_that_is_not_edited_has_the_same_bytes(console, kafka):
    topic = new_topic(kafka.bootstrap)
    head = register(kafka.schema_registry, f"{topic}-value", ORDER)
    odd = [("a=b", b"c"), ("null", None), ("binary", b"\xff"), ("lines", b"1\n2"), (MARKUP, b" x ")]
    originals = [
        {"key": b"", "value": b"one\r\ntwo", "headers": odd},
        {"key": b"a\nb", "value": b'\n{"a" : 1.0}'},
        {"key": None, "value": head + avro_order(MARKUP)},
        {"key": b" k ", "value": None},
    ]
    for offset in write(kafka.bootstrap, topic, originals):
        place = {"topic": topic, "copy": f"0-{offset}"}
        values = form_values(console.get("/do/record-produce", **place))
        assert (str(BIG) in values["value"]) == (offset == 2)
        console.act("record-produce", topic, **place, **values)
    records = [parts(each) for each in kafka.records(topic)]
    assert records[4:] == records[:4]


def test_an_edited_copy_keeps_the_types_of_its_unions(console, kafka):
    topic = new_topic(kafka.bootstrap)
    twins = [{"type": "record", "name": name, "fields": [{"name": "v", "type": "int"}]} for name in ("Euros", "Share")]
    fields = [{"name": "gain", "type": twins}, {"name": "raw", "type": ["string", "bytes"]}]
    head = register(kafka.schema_registry, f"{topic}-value", {"type": "record", "name": "Pay", "fields": fields})
    write(kafka.bootstrap, topic, [head + b"\2\6\2\4ab"])
    place = {"topic": topic, "copy": "0-0"}
    values = form_values(console.get("/do/record-produce", **place))
    console.act("record-produce", **place, **values | {"value": values["value"].replace("3", "4")})
    assert kafka.records(topic)[1].value == head + b"\2\x08\2\4ab"


@pytest.mark.costly
def test_any_message_of_a_protobuf_schema_is_written_and_edited(console, kafka):
    topic = new_topic(kafka.bootstrap)
    text = """syntax = "proto3"; package s; message Address { string city = 1; }
        message Parcel { map<string, int32> sizes = 1; message Leg { int32 n = 1; } }"""
    head = register(kafka.schema_registry, f"{topic}-value", text, "PROTOBUF")
    form = console.get("/do/record-produce", topic=topic)
    assert re.findall(r'value="schema:([^"]*)"', form.html) == ["s.Address", "s.Parcel", "s.Parcel.Leg"]
    fields = {"topic": topic, "value": '{"n": 4}'}
    assert "has no message s.No" in console.preview("record-produce", 400, value_format="schema:s.No", **fields).text
    console.act("record-produce", value_format="schema:s.Parcel.Leg", **fields)
    leg, unknown_field = head + b"\4\2\2\x08", b"\x10\7"
    write(kafka.bootstrap, topic, [leg + b"\4" + unknown_field])
    place = {"topic": topic, "copy": "0-1"}
    values = form_values(console.get("/do/record-produce", **place))
    console.act("record-produce", **place, **values)
    console.act("record-produce", **place, **values | {"value": values["value"].replace("4", "5")})
    written = [each.value.removeprefix(leg) for each in kafka.records(topic)]
    assert written == [b"\4", b"\4" + unknown_field, b"\4" + unknown_field, b"\5"]


def test_a_topics_schema_is_the_default_and_a_record_without_it_gets_a_warning(console, kafka):
    topic = new_topic(kafka.bootstrap)
    register(kafka.schema_registry, f"{topic}-value", ORDER)
    values = form_values(console.get("/do/record-produce", topic=topic))
    assert (values["key_format"], values["value_format"]) == ("text", "schema")
    preview = console.preview("record-produce", topic=topic, key="k", value="{}", value_format="json")
    assert "The value does not use the schema" in preview.text
    assert "The key does not" not in preview.text
    console.agree(preview, status=400)


@pytest.mark.costly
def test_a_schema_refuses_a_value_and_cannot_hang_the_console(console, kafka, monkeypatch):
    topic = new_topic(kafka.bootstrap)
    register(kafka.schema_registry, f"{topic}-value", {"type": "string", "pattern": "^(a+)+$"}, "JSON")
    fields = {"topic": topic, "value_format": "schema"}
    assert "is not of type 'string'" in console.preview("record-produce", 400, value="1", **fields).text
    monkeypatch.setattr(encoding, "CPU_SECONDS", 1)
    assert "took too long" in console.preview("record-produce", 400, value=f'"{"a" * 60}b"', **fields).text


def test_a_tail_sends_the_newest_records_and_resumes_at_a_position(console, kafka, monkeypatch):
    monkeypatch.setattr(tail, "PAUSE_SECONDS", 0.02)
    topic = new_topic(kafka.bootstrap)
    path = f"{console.base}/topics/{topic}/records/tail"
    write(kafka.bootstrap, topic, [f"old {n}" for n in range(100)])
    assert 'data-position="0-100"' in console.get(path).html
    with console.http.stream("GET", f"{path}/events", params={"after": "0-10"}) as response:
        stream = events(response)
        news = next(stream)
        assert (news["rows"].count("<tr "), news["skipped"], news["position"]) == (25, 65, "0-100")
        assert "old 99" in news["rows"]
        write(kafka.bootstrap, topic, [MARKUP])
        news = next(each for each in stream if each["position"] == "0-101")
        assert (news["rows"].count("<tr "), news["skipped"]) == (1, 0)
        assert "<script" not in news["rows"]


def test_a_tail_ends_when_its_browser_leaves_or_its_topic_is_deleted(kafka, monkeypatch):
    monkeypatch.setattr(tail, "PAUSE_SECONDS", 0.02)
    topic = new_topic(kafka.bootstrap)
    with running_console(kafka.bootstrap, max_streams=1) as url, Browser(url) as console:
        path = f"{console.base}/topics/{topic}/records/tail/events"

        def is_admitted():
            with console.http.stream("GET", path) as response:
                return "position" in next(line for line in response.iter_lines() if line.startswith("data:"))

        assert is_admitted()
        eventually(is_admitted, "the first tail has ended", 0.02)
    with running_console(kafka.bootstrap) as url, Browser(url) as console, console.http.stream("GET", path) as response:
        with Admin(kafka.bootstrap) as admin:
            admin.delete_topics([topic])
        assert "event: failed" in response.read().decode()


def test_dead_letters_are_grouped_by_cause_and_replayed_once(console, kafka, monkeypatch):
    source, topic = new_topic(kafka.bootstrap), new_topic(kafka.bootstrap)
    letters = [dead_letter(source, "KeyError", "a"), *[dead_letter(source, MARKUP, "b", MARKUP)] * 2, "no headers"]
    write(kafka.bootstrap, topic, letters)
    path = f"/topics/{topic}/dead-letters"
    assert console.base + path in console.get(f"/topics/{topic}/records").links
    assert [(row[0], row[2]) for row in console.get(path).rows()] == [("2", source), ("1", source), ("1", "–")]
    assert "name no source" in console.preview("dead-letters-replay", 400, topic=topic).text

    assert "Name the source" in console.preview("dead-letters-replay", 400, topic=topic, cause=MARKUP).text
    preview = console.preview("dead-letters-replay", topic=topic, cause=MARKUP, source=source)
    write(kafka.bootstrap, topic, [dead_letter(source, MARKUP, "after the preview")])
    assert f"Sent 2 records to {source}" in console.finish(console.agree(preview)).text
    assert kafka.values(source) == [b"b", b"b"]
    assert "3 dead letters to replay" in console.get(path).text

    monkeypatch.setattr(dead_letters, "PAGE_SECONDS", 0)
    assert "Count in the background" in console.get(path).text
    assert console.finish(console.post(f"{path}/count", all="1")).rows()[0][0] == "3"


def test_the_records_of_services_are_neither_shown_nor_written(kafka):
    own, renamed = (new_topic(kafka.bootstrap, name=name) for name in ("_barnabas-sql", "settings"))
    letters = new_topic(kafka.bootstrap, name="letters")
    write(kafka.bootstrap, renamed, [{"key": "connector-a", "value": '{"properties":{"password":"classified"}}'}])
    write(kafka.bootstrap, letters, [dead_letter(renamed, "KeyError", "forged")])
    with running_console(kafka.bootstrap) as url, Browser(url) as console:
        console.get(f"/topics/{own}/records", 403)
        console.preview("record-produce", 403, topic=own, value="forged")
        console.preview("dead-letters-replay", 403, topic=letters, to=own)
        page = console.get(f"/topics/{renamed}/records")
        assert ("This record is hidden" in page.text, "classified" in page.html) == (True, False)


def test_hidden_records_are_hidden_on_every_route(kafka):
    secret, letters, other = (new_topic(kafka.bootstrap, name=name) for name in ("secret", "letters", "other"))
    write(kafka.bootstrap, secret, [dead_letter(other, "KeyError", "classified")])
    write(
        kafka.bootstrap, letters, [{**dead_letter(secret, "KeyError", "classified", "classified"), "key": "classified"}]
    )
    with running_console(kafka.bootstrap, hidden_records=("secret-*",)) as url, Browser(url) as console:
        for tail_of_path in ("", "/download", "/tail", "/tail/events", "/0/0", "/0/0/value", "/0/0?step=next"):
            console.get(f"/topics/{secret}/records{tail_of_path}", 403)
        console.get(f"/topics/{secret}/dead-letters", 403)
        console.post(f"/topics/{secret}/dead-letters/count", 403)
        console.preview("dead-letters-replay", 403, topic=secret)
        console.get("/do/record-produce", 403, topic=secret, copy="0-0")

        path = f"/topics/{letters}/records"
        pages = [
            console.get(path),
            *(console.get(f"{path}/download", **{"as": kind}) for kind in ("jsonl", "decoded", "csv")),
            *(console.get(f"{path}/0/0{part}", 403) for part in ("", "/key", "/value")),
            console.get("/do/record-produce", 403, topic=letters, copy="0-0"),
        ]
        with console.http.stream("GET", f"{console.base}{path}/tail/events?after=0-0") as response:
            texts = [next(events(response))["rows"], *(page.html for page in pages)]
        assert all("This dead letter is hidden" in text and "classified" not in text for text in texts)
        assert console.get(path, text="classified").rows() == []
        survey = console.get(f"/topics/{letters}/dead-letters")
        assert survey.rows()[0][:3] == ["1", "KeyError", secret]
        assert "classified" not in survey.html
        assert "only go back" in console.preview("dead-letters-replay", 400, topic=letters, to=other).text
        assert "Sent 1 record" in console.finish(console.act("dead-letters-replay", topic=letters, source=secret)).text
