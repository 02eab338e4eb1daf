"""The Splunk sink against OpenTelemetry's HEC receiver, which others have written. It is not Splunk."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from barnabas.connect.connectors.splunk.sink import SplunkSink
from barnabas.connect.driver import SinkDriver
from barnabas.testing.ports import claimed
from tests.support.kafka.downloads import fetch

pytestmark = pytest.mark.proof


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    if shutil.which("go") is None:
        pytest.skip("go is not on the PATH: install Go")
    built = tmp_path_factory.mktemp("hec") / "receiver"
    fetch("go", "build", "-buildvcs=false", "-o", built, ".", directory=Path(__file__).with_name("receiver"))
    return built


@pytest.fixture
def deliver(program, tmp_path):
    def deliver(config, values, **fields):
        """Returns the events that the receiver has got, and the offsets of the refused records."""
        with (
            claimed(1, 0) as port,
            (tmp_path / "events").open("w+") as events,
            subprocess.Popen(
                [program, f"127.0.0.1:{port}"], stdin=subprocess.PIPE, stdout=events, stderr=subprocess.PIPE
            ) as receiver,
        ):
            assert receiver.stderr.readline() == b"ready\n"
            login = {"splunk.hec.uri": f"http://127.0.0.1:{port}", "splunk.hec.token": "any"}
            with SinkDriver(SplunkSink, login | config, tolerant=True) as driver:
                driver.validate()
                driver.send("t", values, **fields)
                assert driver.flush() == {("t", 0): len(values)}
                refused = [record.offset for record, _ in driver.reported]
            events.seek(0)
            return list(map(json.loads, events)), refused

    return deliver


@pytest.mark.parametrize("acks", [False, True])
@pytest.mark.parametrize("gzip", [False, True])
def test_events_arrive_once_with_their_time_and_metadata(deliver, acks, gzip):
    config = {"splunk.hec.ack.enabled": acks, "splunk.hec.enable.compression": gzip, "splunk.indexes": "web"}
    config |= {"splunk.sourcetypes": "order", "splunk.hec.json.event.enrichment": "org=é"}
    values = [{"n": n} if n % 2 else f'"{n}"\n' for n in range(2100)]
    events, refused = deliver(config, values, timestamp=1_700_000_000_250)
    assert ([each["event"] for each in events], refused) == (values, [])
    assert events[0]["nanos"] == pytest.approx(1_700_000_000_250_000_000, abs=1000)
    assert events[0]["metadata"] == {"com.splunk.index": "web", "com.splunk.sourcetype": "order"}
    assert events[0]["fields"] == {"org": "é"}


def test_raw_lines_arrive_and_are_confirmed(deliver):
    config = {"splunk.hec.raw": True, "splunk.hec.ack.enabled": True, "splunk.sources": "a b&c"}
    events, _ = deliver(config, ["one", "two\n", b"three"])
    assert [each["event"] for each in events] == ["one", "two", "three"]
    assert events[0]["metadata"] == {"com.splunk.source": "a b&c"}


@pytest.mark.parametrize(
    "bad", [{"event": ""}, {"event": None}, {"event": "x", "fields": {"a": [[1]]}}, {"event": "x", "time": "noon"}]
)
def test_a_bad_event_costs_no_other_although_this_receiver_keeps_none_before_it(deliver, bad):
    events, refused = deliver({"splunk.hec.json.event.formatted": True}, [{"event": "a"}, bad, {"event": "b"}])
    assert ([each["event"] for each in events], refused) == (["a", "b"], [1])
