"""Downloads of records that are too large to hold twice, and commands for names that look like options."""

from __future__ import annotations

import json

from tests.support.console.records import dead_letter, new_topic, write


def test_a_large_record_is_downloaded_whole(console, kafka):
    topic, text = new_topic(kafka.bootstrap, max_message_bytes=5_000_000), "\0é" * 800_000
    write(kafka.bootstrap, topic, [{"key": '{"a":1}', "value": text}, "small"], compression="zstd")
    path = f"/topics/{topic}/records"

    def lines(kind):
        return console.get(f"{path}/download", **{"as": kind}).html.splitlines()

    assert console.get(f"{path}/0/0/value", text="matches nothing").response.content == text.encode()
    for kind, key in (("jsonl", '{"a":1}'), ("decoded", {"a": 1})):
        assert [(each["key"], each["value"]) for each in map(json.loads, lines(kind))] == [(key, text), (None, "small")]
    _, large, small = lines("csv")
    assert ("too large for a spreadsheet" in large, '"small"' in small) == (True, True)


def test_a_topic_may_begin_with_a_dash(console, kafka):
    topic = new_topic(kafka.bootstrap, name="-dash")
    write(kafka.bootstrap, topic, [dead_letter(source := new_topic(kafka.bootstrap), "KeyError", "value")])
    for action, more in ("record-produce", {}), ("dead-letters-replay", {"source": source}):
        [command] = console.preview(action, topic=topic, **more).commands
        assert command.endswith(f" -- {topic}")
