"""What a sink's status says of a table, from the statuses of the sink and of its source."""

import msgspec
import pytest

from barnabas.connect.api.tables import Facts, TableState, TableSummary
from barnabas.connect.herder import table_claims
from barnabas.connect.herder.config_records import ConnectorConfig, Record, TaskConfig, TasksCommit
from barnabas.connect.herder.config_state import ConfigState
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.statuses import Status, Statuses, standing_record, status_record

IN_SYNC, DAY = TableState("in sync"), 86_400_000
OF_COPY = Facts(topics=("my.shop.public.t",), originals=(("source", "my.shop.public.t"),))


class Cluster:
    def __init__(self, *names):
        self.configs, self.statuses, self.now = ConfigState(), Statuses(), 5
        for name in names:
            for record in Record(name, ConnectorConfig({"kind": name})), Record(f"{name}-0", TaskConfig({})):
                self.configs.replay(record, self.configs.next_offset)
            self.configs.replay(Record(name, TasksCommit(1)), self.configs.next_offset)
        self.claims = table_claims.TableClaims(
            self.configs, self.statuses, lambda it: it["kind"], compares=True, interval=DAY, now=lambda: self.now
        )
        self.summary = self.report("sink", {"t": IN_SYNC}, {"t": OF_COPY})

    def report(self, name, states, facts, **status):
        summary = TableSummary.of(states, str, facts)
        status = Status(**{"state": "RUNNING", **status}, worker_id="", generation=0, tables=summary)
        self.statuses.replay(*status_record(Job(name, 0), status))
        return summary

    def find_equal(self):
        standing = self.claims.standing("sink", "t").hearing(self.claims.copies("sink")["t"].claim)
        self.statuses.replay(*standing_record("sink", "t", standing.found_equal(5)))

    @property
    def state(self):
        return self.claims.shown("sink", self.summary).tables.get("t", IN_SYNC)


def test_a_table_is_in_sync_from_its_comparison_until_its_source_has_trouble():
    cluster = Cluster("sink", "source")
    assert cluster.state.state == "comparing"
    cluster.find_equal()
    assert (cluster.state, cluster.claims.shown("sink", cluster.summary).last_equal) == (IN_SYNC, {"t": 5})
    cluster.report("source", {"public.t": TableState("waiting", "why", "how")}, {"public.t": Facts("waiting")})
    assert cluster.state == TableState("waiting", "at its source source, public.t is waiting: why", "how")


def test_the_table_of_a_failed_sink_is_not_in_sync_and_raises_no_second_alarm():
    cluster = Cluster("sink", "source")
    cluster.find_equal()
    cluster.report("sink", {"t": IN_SYNC}, {"t": OF_COPY}, state="FAILED", trace="Traceback\nOSError: disk full\n")
    why = "the sink has failed: OSError: disk full"
    assert cluster.state == TableState("not compared", why, "barnabas connector status sink")
    cluster.report("sink", {"t": IN_SYNC}, {"t": OF_COPY})
    assert cluster.state == IN_SYNC


def test_a_table_is_in_sync_for_two_intervals_at_most():
    cluster = Cluster("sink", "source")
    cluster.find_equal()
    cluster.report("sink", {"t": IN_SYNC}, {"t": OF_COPY}, state="PAUSED")
    cluster.now += 2 * DAY - 1
    assert cluster.state == IN_SYNC
    cluster.now += 2
    assert cluster.state == TableState("not compared", "it was last found equal more than two intervals ago")


def test_a_table_without_a_source_on_this_cluster_is_not_compared():
    assert Cluster("sink").state.state == "not compared"


def test_a_source_of_another_owner_is_not_compared_and_its_errors_are_not_quoted(monkeypatch):
    monkeypatch.setattr(table_claims, "may_signal", lambda *_: False)
    cluster = Cluster("sink", "source")
    assert cluster.state == TableState("not compared", "its source has another owner")
    cluster.report("source", {}, {}, state="FAILED", trace="its secret")
    assert cluster.state == TableState("out of sync", "its source has failed. Ask the source's owner")


@pytest.mark.parametrize("count", [3, 20_000])
def test_a_status_fits_in_a_record_and_counts_each_table_once(count):
    cluster, names = Cluster("sink", "source"), [f"t{number}" for number in range(count)]
    summary = cluster.report("sink", dict.fromkeys(names, IN_SYNC), dict.fromkeys(names, OF_COPY))
    counts = cluster.claims.shown("sink", summary).counts
    assert len(msgspec.json.encode(summary)) < 1_000_000
    assert (counts["in sync"], sum(counts.values())) == (0, count)
