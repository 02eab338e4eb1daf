"""Without a fetch session, a broker serves partitions in the order of the request."""

from types import SimpleNamespace

from barnabas.client.consumer.fetch_task import FetchTask, Wanted


def test_an_idle_partition_does_not_keep_its_busy_topic_first():
    order = [("busy", b"b" * 16, 0), ("other", b"o" * 16, 0), ("busy", b"b" * 16, 1)]
    plan = SimpleNamespace(named=dict.fromkeys(order, Wanted(0, 0)), forgotten=(), session_id=0, session_epoch=0)
    config = SimpleNamespace(
        max_partition_bytes=1, max_wait_ms=1, min_bytes=1, max_bytes=1, read_committed=False, rack=""
    )
    request = FetchTask._request(SimpleNamespace(_config=config), plan)
    assert [(it.topic, it.topic_id, each.partition) for it in request.topics for each in it.partitions] == order
