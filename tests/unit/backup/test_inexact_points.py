"""Whether a stored point counts as one moment."""

import gzip
import json

import pytest
from msgspec.structs import replace

from barnabas.backup.format import LastBatch, Partition, Point, Topic, decode_point, encode_point


def point_with(producer_id, written_ms):
    partition = Partition(start=0, end=1, last_batch=LastBatch(0, 0, 0, producer_id, 1, written_ms, 0))
    topic = Topic(name="orders", id="id", replication_factor=1, partitions=(Partition(start=0, end=0), partition))
    return Point(number=1, cluster_id="shop", started_ms=1000, finished_ms=2000, topics=(topic,))


@pytest.mark.parametrize("reason", ["", "a commit was under way"])
def test_a_point_keeps_what_its_run_found(reason):
    assert decode_point(encode_point(replace(point_with(7, 1500), inexact=reason))).inexact == reason


@pytest.mark.parametrize(
    ("producer_id", "written_ms", "is_inexact"), [(7, 1500, True), (7, 999, False), (-1, 1500, False)]
)
def test_a_point_of_0_6_is_inexact_if_a_transaction_may_have_committed_in_its_run(producer_id, written_ms, is_inexact):
    fields = json.loads(gzip.decompress(encode_point(point_with(producer_id, written_ms))))
    del fields["inexact"]
    assert bool(decode_point(gzip.compress(json.dumps(fields).encode())).inexact) == is_inexact
