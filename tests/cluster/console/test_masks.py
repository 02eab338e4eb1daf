"""No page and no download has the value of a masked field."""

from __future__ import annotations

import base64
import json
from urllib.parse import parse_qsl, urlsplit

import pytest

from barnabas.cli.records.record_lines import BadLine, parse_json
from barnabas.operations.records.mask_rules import MASK
from tests.support.console.browser import Browser
from tests.support.console.records import ORDER, avro_order, dead_letter, new_topic, patient, register, write
from tests.support.console.running import running_console

pytestmark = pytest.mark.usefixtures(patient.__name__)

SECRET = "qzx" * 6
BYTES = SECRET.encode()
TRACES = [
    SECRET[:6],
    BYTES[:6].hex(),
    BYTES[:3].hex(" "),
    *(base64.b64encode(BYTES[n : n + 6]).decode() for n in range(3)),
]
JSON = json.dumps({"city": "Oslo", "note": SECRET})


def has_secret(text):
    return any(each in text for each in TRACES)


@pytest.fixture(scope="module")
def shy(kafka):
    settings = {"masked_fields": ("paid-*:note",), "max_decoded_bytes": 1000, "registry": kafka.schema_registry}
    settings["reviewed_topics"] = ("paid-*", "letters-*", "other-*", "shop-*")
    with running_console(kafka.bootstrap, **settings) as url, Browser(url) as browser:
        yield browser


@pytest.fixture(scope="module")
def topics(kafka):
    paid, letters = (new_topic(kafka.bootstrap, name=name) for name in ("paid", "letters"))
    avro = register(kafka.schema_registry, f"{paid}-value", ORDER)
    proto = register(kafka.schema_registry, paid, 'syntax = "proto3"; message M { int32 id = 1; }', "PROTOBUF")
    records = [
        {"key": JSON, "value": JSON, "headers": [("Note", BYTES), ("context", JSON.encode())]},
        f'{{"n\\u006fte": "{SECRET}", "note": 1, "NOTE": ["{SECRET}"], "inner": {json.dumps(JSON)}}}',
        avro + avro_order(SECRET),
        {"value": avro_order(SECRET), "headers": [("__value_schema_id", avro)]},
        avro + avro_order(SECRET) + b"more",
        b"\0\0\1\0\0" + BYTES,
        proto + b"\0\x12\x12" + BYTES,
        JSON[:-1],
        JSON + " " * 1000,
    ]
    write(kafka.bootstrap, paid, records)
    write(kafka.bootstrap, letters, [dead_letter(paid, "KeyError", JSON, SECRET)])
    return paid, letters


def crawl(browser, topic):
    """All that links lead to, once for each path and set of parameters, and all that forms do."""
    path = f"{browser.base}/topics/{topic}/records"
    waiting = [path, *(f"{path}/download?as={kind}" for kind in ("jsonl", "decoded", "csv"))]
    waiting += [f"{path}?keys={each}&values={each}" for each in ("schema", "json", "text", "integer", "hex")]
    waiting += [f"{path}?column=note", f"{path}/download?as=csv&column=note"]
    for offset in range(len(browser.get(path).rows())):
        waiting += [f"{path}/0/{offset}/{part}" for part in ("key", "value")]
        waiting.append(f"/do/record-produce?topic={topic}&copy=0-{offset}")
    seen = set()
    while waiting:
        page = browser.get(waiting.pop(), None)
        assert page.status < 500, page.url
        yield page.url, page.html
        for link in page.links:
            kind = (urlsplit(link).path, *sorted(dict(parse_qsl(urlsplit(link).query))))
            if link.startswith(f"{browser.base}/topics/{topic}") and "step" not in kind and kind not in seen:
                seen.add(kind)
                waiting.append(link)
    with browser.http.stream("GET", f"{path}/tail/events?after=0-0") as response:
        yield "tail", next(line for line in response.iter_lines() if line.startswith("data:"))
    yield "trim", browser.preview("topic-trim", None, topic=topic, before="offset", value="2").html
    yield "copy", browser.preview("record-produce", None, topic=topic, copy="0-0").html


@pytest.mark.costly
def test_no_page_has_the_value(shy, console, topics):
    for topic in topics:
        assert any(has_secret(text) for _, text in crawl(console, topic))
        assert [url for url, text in crawl(shy, topic) if has_secret(text)] == []


def test_a_search_tells_nothing(shy, console, topics):
    path = f"/topics/{topics[0]}/records"
    assert shy.get(path, text="Oslo").rows()
    for query in (
        {"text": "qzx"},
        {"text": "qzx", "values": "text"},
        {"field": "note ~ q"},
        {"where": "note LIKE 'q%'"},
        {"header": f"Note={SECRET}"},
    ):
        assert (bool(console.get(path, **query).rows()), shy.get(path, **query).rows()) == (True, [])


def test_the_mask_is_never_written_unnoticed(shy, topics):
    for kind in ("jsonl", "decoded"):
        lines = shy.get(f"/topics/{topics[0]}/records/download", **{"as": kind}).html.splitlines()
        assert json.loads(lines[0])["value"] == {"city": "Oslo", "note": MASK}
        for line in lines:
            with pytest.raises(BadLine, match="problem"):
                parse_json(line.encode())
    assert "cannot be edited" in shy.preview("record-produce", 403, topic=topics[0], copy="0-0").text
    assert "is written as it is" in shy.preview("record-produce", topic=topics[0], value=MASK).text


def test_a_replay_keeps_both_the_bytes_and_the_mask(shy, kafka):
    paid, letters, other = (new_topic(kafka.bootstrap, name=name) for name in ("paid", "letters", "other"))
    write(kafka.bootstrap, letters, [dead_letter(paid, "KeyError", JSON)])
    assert "with their masks" in shy.preview("dead-letters-replay", 400, topic=letters, to=other).text
    shy.preview("record-produce", 403, topic=other, headers=f"__dlq.errors.topic={letters}")
    shy.finish(shy.act("dead-letters-replay", topic=letters, source=paid))
    assert [each.value for each in kafka.records(paid)] == [JSON.encode()]


def test_the_copies_of_streams_and_sql_are_hidden(shy, kafka):
    for ending in ("changelog", "repartition", "ksql_processing_log"):
        shy.get(f"/topics/shop-sums-{ending}/records", 403)
    topic = new_topic(kafka.bootstrap, name="other")
    entry = f'{{"level":"ERROR","logger":"processing.Q","message":"{SECRET}"}}'
    report = {"key": "instance/a", "value": json.dumps({"reported_at": 1, "error": SECRET})}
    write(kafka.bootstrap, topic, [entry, report, dead_letter("shop-sums-repartition", "KeyError", SECRET, SECRET)])
    assert [url for url, text in crawl(shy, topic) if has_secret(text)] == []
    assert "configures no connectors" in shy.get("/do/connector-edit", 403, connector="any").text


def test_a_copy_under_another_name_is_withheld(kafka):
    paid, *copies = (new_topic(kafka.bootstrap, name=name) for name in ("paid", "paid-copy", "copy"))
    write(kafka.bootstrap, paid, [JSON])
    rules = (f"{paid}:note", "paid-*:note", "*:note")
    with running_console(kafka.bootstrap, masked_fields=rules) as url, Browser(url) as browser:
        assert "Oslo" in browser.get(f"/topics/{paid}/records").text
        for topic in copies:
            write(kafka.bootstrap, topic, [json.dumps({"N": SECRET})] * 2)
            path = f"{browser.base}/topics/{topic}"
            assert f"{path}/records" in browser.get(path).links
            for rest in ("", "?text=q", "/0/0", "/0/0/value", "/download?as=csv", "/tail", "/tail/events?after=0-0"):
                assert "reviewed.topics" in browser.get(f"{path}/records{rest}", 403).text
            browser.get(f"{path}/dead-letters", 403)
            browser.preview("dead-letters-replay", 403, topic=topic, to=paid)
            browser.preview("record-produce", 403, topic=topic, copy="0-0")
            assert not has_secret(browser.preview("topic-trim", topic=topic, before="offset", value="1").html)


def test_the_dead_letters_of_an_unreviewed_topic_are_withheld(shy, kafka):
    letters, copy, other = (new_topic(kafka.bootstrap, name=name) for name in ("letters", "copy", "other"))
    of_spring = {"value": SECRET, "headers": [("kafka_dlt-original-topic", copy.encode())]}
    write(kafka.bootstrap, letters, [dead_letter(copy, "KeyError", SECRET, SECRET), of_spring])
    assert [url for url, text in crawl(shy, letters) if has_secret(text)] == []
    assert "their own topic" in shy.preview("dead-letters-replay", 400, topic=letters, to=other).text


def test_a_rule_that_matches_no_field_is_shown_as_such(kafka):
    topic = new_topic(kafka.bootstrap)
    write(kafka.bootstrap, topic, [{"key": "k", "value": JSON, "headers": [("token", b"t")]}])
    rules = tuple(f"{topic}:{rule}" for rule in ("note", "crad", "token", "key:*", "headers:city"))
    with running_console(kafka.bootstrap, masked_fields=rules) as url, Browser(url) as browser:
        text = browser.get(f"/topics/{topic}/records").text
    assert "These masks match no field in the 1 record read for this page: crad, headers:city." in text
