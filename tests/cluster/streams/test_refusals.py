"""When the broker refuses a record, the error says which one and what to do."""

import time

import pytest

from barnabas.client.blocking import Admin, Producer
from barnabas.client.config_kinds import TOPIC
from barnabas.streams import App, StreamsError
from tests.support.waiting import eventually

CASES = {
    "result": (
        lambda sizes: sizes.map(lambda size: bytes(size)).to("out", value=bytes),
        "out has refused .* key b'bad' has 2000000 bytes.*max.message.bytes",
    ),
    "stored value": (
        lambda sizes: sizes.group_by_key().aggregate(bytes, lambda _, size: bytes(size), name="kept"),
        "app-kept-changelog has refused .* key b'bad' has 20000.. bytes",
    ),
    "future": (lambda sizes: sizes.to("timely"), "timely has refused .* key b'bad' has the timestamp .*after.max.ms"),
    "no key": (lambda sizes: sizes.rekey(lambda _: None).to("compacted"), "compacted has refused .* without a key"),
}


@pytest.mark.costly
@pytest.mark.barnabas(topics={"in": 1, "out": 1, "timely": 1, "compacted": 1})
@pytest.mark.parametrize(("steps", "advice"), CASES.values(), ids=CASES)
def test_the_error_names_the_record_and_the_way_out(barnabas, steps, advice):
    access = {} if barnabas.access is None else barnabas.access.barnabas
    with Admin(barnabas.bootstrap, **access) as admin:
        configs = {"compacted": {"cleanup.policy": "compact"}, "timely": {"message.timestamp.after.max.ms": "60000"}}
        admin.alter_configs(TOPIC, configs)
    with Producer(barnabas.bootstrap, **access) as producer:
        for key, size in ((b"good", b"1"), (b"bad", b"2000000"), (b"fine", b"2")):
            producer.send("in", size, key=key)
    now = int(time.time() * 1000)
    app = App("app", barnabas.bootstrap, in_memory=True, **access)
    steps(app.stream("in", value=int, timestamp=lambda size: now + size))
    with pytest.raises(StreamsError, match=advice), app.running() as instance:
        eventually(lambda: instance.status().state == "failed")
