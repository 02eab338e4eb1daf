"""Joins and processors on a broker, with state on disk, across a restart."""

import json

import pytest

from barnabas.client.blocking import Producer
from barnabas.streams import App, KeyValueStore, Processor
from tests.support.waiting import eventually


class Report(Processor):
    """Counts each key's records, and forwards the counts by the clock."""

    counts = KeyValueStore("counts")

    def start(self):
        self.every(0.2, self.report, on="clock")

    def process(self, record):
        self.counts.put(record.key, (self.counts.get(record.key) or 0) + 1)

    def report(self, now):
        for key, count in self.counts.items():
            self.forward(key, count)


@pytest.mark.costly
@pytest.mark.barnabas(
    topics={"orders": 2, "products": 3, "payments": 2, "labels": 1, "paid": 1, "reports": 1},
    settings={"log.retention.ms": -1},
)
def test_joins_and_timers_go_on_after_a_restart(barnabas, tmp_path):
    access = {} if barnabas.access is None else barnabas.access.barnabas

    def shop(state_dir):
        app = App("shop", barnabas.bootstrap, state_dir=state_dir, **access)
        orders, payments = app.table("orders"), app.stream("payments")
        orders.join(app.table("products"), lambda _, name: name, on=lambda product: product).to("labels")
        paid = orders.to_stream().left_join(
            payments, lambda _, cents: cents or 0, within=3600, close_after_silence=0.2, grace=0
        )
        paid.to("paid")
        payments.process(Report).to("reports")
        return app

    def send(*records):
        with Producer(barnabas.bootstrap, **access) as producer:
            for topic, key, value, timestamp in records:
                producer.send(topic, json.dumps(value).encode(), key=key.encode(), timestamp=timestamp)

    def latest(topic):
        return {record.key.decode(): json.loads(record.value) for record in barnabas.records(topic, committed=True)}

    keys = [f"order-{number}" for number in range(6)]
    send(("products", "tea", "Tea", 1), *(("orders", key, "tea", 1) for key in keys), ("payments", keys[0], 3, 2))
    with shop(tmp_path / "first").running():
        eventually(lambda: latest("labels") == dict.fromkeys(keys, "Tea") and latest("reports") == {keys[0]: 1})
        assert latest("paid") == {keys[0]: 3}

    # The last payments bring both partitions to within a second of the windows' end, and the silence does the rest.
    late = [("payments", f"other-{number}", 1, 3_599_500) for number in range(6)]
    send(("products", "tea", "Green tea", 3), ("payments", keys[0], 4, 3), ("payments", keys[1], 5, 3), *late)
    with shop(tmp_path / "second").running():
        eventually(lambda: latest("labels") == dict.fromkeys(keys, "Green tea"))
        eventually(lambda: latest("paid") == dict.fromkeys(keys, 0) | {keys[0]: 4, keys[1]: 5})
        eventually(lambda: latest("reports")[keys[0]] == 2)
