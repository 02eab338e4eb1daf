"""The Splunk sink, against a stand-in for HEC."""

import itertools
import json

import pytest

from barnabas.connect import DataError, RetriableError, SettingError, SinkRecord
from barnabas.connect.api import FatalError
from barnabas.connect.connectors.splunk import sink as splunk_sink
from barnabas.connect.connectors.splunk.sink import SplunkSink
from barnabas.connect.data import Header
from barnabas.connect.driver import SinkDriver
from tests.support.connect.hec_server import POISON, TOKEN, Indexer, hec_server, response
from tests.support.logs import capture_logs
from tests.support.security.tls import authority

T = ("t", 0)
ACKS = {"splunk.hec.ack.enabled": True, "splunk.hec.total.channels": 1}
FORMATTED = {"splunk.hec.json.event.formatted": True}


@pytest.fixture
def server():
    with hec_server() as server:
        yield server


@pytest.fixture
def indexer(server):
    return server.indexer


def sink(url, config=None, **options):
    class Sink(SplunkSink):
        seconds = 0.0

        def now(self):
            return self.seconds

    return SinkDriver(Sink, {"splunk.hec.uri": url, "splunk.hec.token": TOKEN, **(config or {})}, **options)


def after(driver, seconds):
    driver.task.seconds += seconds
    driver.tick()
    return driver.flush()


def refused(driver):
    return [record.offset for record, _ in driver.reported]


def test_each_topic_has_its_metadata_and_each_event_its_time_in_seconds(server, indexer):
    config = {"topics": "a,b", "splunk.indexes": "web,audit", "splunk.sourcetypes": "x,", "splunk.sources": "kafka"}
    with sink(server.url, config | {"splunk.hec.enable.compression": True}) as driver:
        driver.send("a", [{"n": 1}], timestamp=1_700_000_000_123)
        driver.send("b", ['"\n', b"\xc3\xa9"])
    assert indexer.events == [
        {"event": {"n": 1}, "time": 1_700_000_000.123, "index": "web", "source": "kafka", "sourcetype": "x"},
        {"event": '"\n', "index": "audit", "source": "kafka"},
        {"event": "é", "index": "audit", "source": "kafka"},
    ]


def test_a_tombstone_or_an_empty_line_is_no_bad_record(server, indexer):
    with capture_logs(every_thread=True) as logs, sink(server.url) as driver:
        driver.task.context.drop = lambda _: pytest.fail("this raises an alert")
        driver.send("t", [None, "a", "", b""])
        assert (driver.flush(), indexer.values) == ({T: 4}, ["a"])
    assert sum("tombstones" in str(each) for each in logs) == 1


def test_raw_records_never_run_together(server, indexer):
    for breaker in "", "####":
        config = {"splunk.hec.raw": True, "splunk.hec.raw.line.breaker": breaker, "splunk.sources": "a&index=b"}
        with sink(server.url, config) as driver:
            driver.send("t", ["a\n", b"b", {"n": 1}])
    query = {"source": "a&index=b"}
    assert indexer.raw == [(query, 'a\nb\n{"n":1}\n'), (query, 'a\n####b####{"n":1}####')]


def test_headers_enrichment_and_tracking(server, indexer):
    config = {"splunk.header.support": True, "splunk.header.custom": "team,absent", "splunk.hec.track.data": True}
    headers = [Header("splunk.header.index", "web"), Header("splunk.header.host", b"h"), Header("team", 7)]
    with sink(server.url, config | {"splunk.hec.json.event.enrichment": "org=fin, bu=a=b"}) as driver:
        driver.send("t", ["a"], headers=headers, key="k", timestamp=5)
    [event] = indexer.events
    assert (event["index"], event["host"]) == ("web", "h")
    assert event["fields"].pop("kafka_connect_host")
    tracked = {"topic": "t", "partition": "0", "offset": "0", "timestamp": "5", "record_key": "k"}
    assert event["fields"] == {"org": "fin", "bu": "a=b", "team": "7"} | {f"kafka_{k}": v for k, v in tracked.items()}


def test_formatted_events_keep_their_own_metadata_and_digits(server, indexer):
    own = '{"event": {"n": 0.12345678901234567890123}, "time": "12.5", "index": "audit", "fields": {"a": [1]}}'
    with sink(server.url, FORMATTED | {"splunk.indexes": "web"}, tolerant=True) as driver:
        bad = [{"event": ""}, {"event": None}, {"event": "a", "fields": {"a": {}}}, {"event": "a", "index": []}]
        driver.send("t", [own, {"event": "b"}, "plain", *bad], timestamp=1000)
        assert refused(driver) == [3, 4, 5, 6]
    assert "0.12345678901234567890123" in server.bodies()[0]
    assert [(each["index"], each["time"]) for each in indexer.events] == [("audit", "12.5"), ("web", 1), ("web", 1)]
    assert indexer.values[1:] == ["b", "plain"]


@pytest.mark.parametrize(
    ("format", "text", "seconds"),
    [
        ("epoch", "1555209605123", 1555209605.123),
        ("epoch", "955209605", 955209605),
        ("yyyy-MM-dd HH:mm", "1970-01-02 01:00", 86_400),
        ("epoch", "never", 7),
    ],
)
def test_the_time_can_come_from_the_text(server, indexer, format, text, seconds):
    config = {"enable.timestamp.extraction": True, "timestamp.regex": r"\"at\":\s*\"(?<time>.*?)\""}
    with sink(server.url, config | {"timestamp.format": format, "timestamp.timezone": "Europe/Berlin"}) as driver:
        driver.send("t", [json.dumps({"at": text}), {"at": text}], timestamp=7000)
    assert [each["time"] for each in indexer.events] == [seconds] * 2


def test_the_sink_goes_on_after_a_bad_event_and_sends_nothing_twice(server, indexer):
    values = [POISON if number in (0, 41, 42, 99) else number for number in range(100)]
    with sink(server.url, tolerant=True) as driver:
        driver.send("t", values)
        assert (refused(driver), driver.flush()) == ([0, 41, 42, 99], {T: 100})
    assert indexer.values == [each for each in values if each != POISON]
    assert len(server.requests) == 4


def test_without_tolerance_all_before_the_bad_event_is_committed_first(server, indexer):
    with sink(server.url) as driver:
        driver.send("t", ["a", POISON, "c"])
        assert driver.commit_requested
        assert driver.flush() == {T: 1}
        with pytest.raises(DataError, match="Invalid data format"):
            driver.tick()
    assert indexer.values == ["a"]


def test_a_request_that_is_too_large_costs_only_the_large_event(server, indexer):
    server.answer = lambda request: (413, {}, "<html>") if len(request.body) > 100 else indexer(request)
    with sink(server.url, tolerant=True) as driver:
        driver.send("t", ["a", "b" * 100, "c"])
        assert (refused(driver), indexer.values) == ([1], ["a", "c"])


@pytest.mark.parametrize(
    "outage",
    [
        Indexer(),
        lambda request: response(400, 7, "Incorrect index", **{"invalid-event-number": 1}),
        lambda request: response(400, 11, "Invalid data channel"),
        lambda request: response(503, 9, "Server is busy"),
        lambda request: (404, {}, "no route"),
        lambda request: (400, {}, "The plain HTTP request was sent to HTTPS port"),
        lambda request: (200, {}, "<html>Log in</html>"),
    ],
)
def test_a_response_that_would_meet_any_record_drops_none(server, indexer, outage):
    outage.token = "another"
    with sink(server.url, {"splunk.indexes": "web", "splunk.hec.max.batch.size": 2}, tolerant=True) as driver:
        server.answer = lambda request: (outage if indexer.events else indexer)(request)
        for _ in range(3):
            with pytest.raises(RetriableError) as held:
                driver.send("t", "abcde")
            assert TOKEN not in str(held.value)
        server.answer = indexer
        driver.send("t", "abcde")
        assert (refused(driver), indexer.values, driver.flush()) == ([], list("abcde"), {T: 5})


@pytest.mark.parametrize("code", [24, 25])
def test_a_warning_of_a_nearly_full_queue_repeats_no_event(server, indexer, code):
    def warn(request):
        status, headers, body = indexer(request)
        return status, headers, json.dumps(json.loads(body) | {"code": code})

    server.answer, indexer.acks = warn, True
    with sink(server.url, ACKS) as driver:
        driver.send("t", "ab")
        assert after(driver, 10) == {T: 2}
    assert indexer.values == ["a", "b"]


@pytest.mark.parametrize("raw", [False, True])
def test_an_index_that_a_record_chooses_is_that_records_fault(server, indexer, raw):
    with sink(server.url, {"splunk.header.support": True, "splunk.hec.raw": raw}, tolerant=True) as driver:
        driver.put(
            SinkRecord("t", str(at), headers=[Header("splunk.header.index", index)], offset=at)
            for at, index in enumerate(["web", "typo", "web", "typo"])
        )
        assert refused(driver) == [1, 3]
    assert (indexer.raw[0][1].split() if raw else indexer.values) == ["0", "2"]


def test_indexers_take_turns_and_one_that_fails_rests(server, indexer):
    with hec_server() as other, sink(f"{server.url}, {other.url}/") as driver:
        for value in "abcd":
            driver.send("t", value)
        other.answer = lambda request: response(503, 9, "Server is busy")
        for value in "efgh":
            driver.send("t", value)
        assert (indexer.values, other.indexer.values, len(other.requests)) == (list("acefgh"), list("bd"), 3)


def test_only_confirmed_events_are_committed_and_the_others_are_sent_again(server, indexer):
    indexer.acks = True
    with sink(server.url, ACKS) as driver:
        driver.send("t", "a")
        assert after(driver, 10) == {T: 1}
        driver.send("t", "b")
        indexer.restart()
        assert after(driver, 299) == {T: 1}
        assert after(driver, 2) == {T: 2}
    assert indexer.values == list("abb")


def test_an_id_from_after_a_restart_confirms_no_earlier_batch(server, indexer):
    indexer.acks = True
    with sink(server.url, ACKS) as driver:
        driver.send("t", "a")
        indexer.restart()
        driver.send("t", "b")
        assert after(driver, 10) == {T: 0}
        assert after(driver, 300) == {T: 2}
    assert indexer.values == list("aba")


def test_events_before_a_bad_one_are_confirmed_too(server, indexer):
    indexer.acks, indexer.is_indexing = True, False
    with sink(server.url, ACKS, tolerant=True) as driver:
        driver.send("t", ["a", POISON])
        assert after(driver, 10) == {T: 0}
        indexer.is_indexing = True
        assert after(driver, 10) == {T: 2}


def test_each_channel_keeps_its_load_balancers_cookie(server):
    indexers, turns = [Indexer(acks=True) for _ in range(3)], itertools.count()

    def balance(request):
        cookie = request.headers.get("Cookie")
        number = int(cookie.removeprefix("node=")) if cookie else next(turns) % 3
        status, _, body = indexers[number](request)
        return status, {"Set-Cookie": f"node={number}; Path=/"}, body

    server.answer = balance
    with sink(server.url, {"splunk.hec.ack.enabled": True}) as driver:
        for value in "abcd":
            driver.send("t", value)
        assert after(driver, 10) == {T: 4}
    assert [each.values for each in indexers] == [["a", "c"], ["b", "d"], []]


@pytest.mark.parametrize("limit", [{"splunk.hec.max.outstanding.events": 4}, {"buffer.memory": 4000}])
def test_a_task_holds_only_so_much_that_is_unconfirmed(server, indexer, monkeypatch, limit):
    monkeypatch.setattr(splunk_sink, "_LONGEST_CALL", 0.0)
    indexer.acks, indexer.is_indexing = True, False
    with sink(server.url, ACKS | limit) as driver:
        driver.send("t", ["a" * 1000] * 4)
        for _ in range(3):
            with pytest.raises(RetriableError, match="yet to confirm 4 events"):
                driver.send("t", "b")
        indexer.is_indexing = True
        driver.send("t", "b")
    assert len(indexer.values) == 5


def test_confirmations_that_never_come_hold_the_task_back(server, indexer):
    indexer.acks, indexer.is_indexing = True, False
    with sink(server.url, ACKS) as driver:
        driver.send("t", "a")
        after(driver, 301)
        with pytest.raises(RetriableError, match="sticky"):
            after(driver, 301)
        indexer.is_indexing = True
        assert after(driver, 10) == {T: 1}


def test_a_token_without_acknowledgements_stops_a_task_that_wants_them(server):
    with sink(server.url, ACKS) as driver:
        with pytest.raises(SettingError, match="ACK is disabled"):
            driver.validate()
        with pytest.raises(FatalError, match="acknowledgement"):
            driver.send("t", "a")


def test_validation_tries_the_token_and_writes_nothing(server, indexer):
    with sink(server.url) as driver:
        driver.validate()
        indexer.token = "another"
        with pytest.raises(SettingError) as caught:
            driver.validate()
    assert (caught.value.name, TOKEN in str(caught.value), indexer.events) == ("splunk.hec.token", False, [])


def test_certificates_are_verified_unless_that_is_turned_off(tmp_path):
    authority().cert_pem.write_to_path(trusted := tmp_path / "ca.pem")
    with hec_server(tls=True) as server:
        url = server.url.replace("http", "https")
        with sink(url) as driver, pytest.raises(RetriableError, match="CERTIFICATE_VERIFY_FAILED"):
            driver.send("t", "a")
        for config in {"splunk.hec.ssl.trust.store.path": trusted}, {"splunk.hec.ssl.validate.certs": False}:
            with sink(url, config) as driver:
                driver.send("t", "b")
        assert server.indexer.values == ["b", "b"]
