"""Which records members get, and how often."""

from __future__ import annotations

from barnabas.protocol.messages.delete_records import DeleteRecordsRequest
from barnabas.protocol.records.batch import iter_batches
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.build import fetch, wanted
from tests.interop.comparison.requests.share_fetching import LATE, NOTHING, Queue
from tests.interop.comparison.requests.transacting import Transactor
from tests.interop.comparison.talk import Talk
from tests.support.clusters.share_requests import ACCEPT, GAP, ONLY_RENEWS, REJECT, RELEASE, RENEW, acquired

DIFFERENCE = "Delivery to share groups"


@case(1, 2)
def members_share_a_partition(talk, version):
    queue = Queue(talk, version, 3, 3, 3, 3)
    a, b = queue.member("a"), queue.member("b")
    a.fetch(max_records=4)
    b.fetch(batch_size=2)
    a.fetch(**NOTHING)
    a.acknowledge((0, 4, ACCEPT, RELEASE, REJECT, GAP, RELEASE))
    b.fetch(partitions=())
    queue.put(2)
    a.fetch((5, 5, ACCEPT))
    a.acknowledge((0, 0, ACCEPT))


@case(2)
def the_record_limit_is_exact(talk, version):
    queue = Queue(talk, version, 5, 5)
    a = queue.member("a")
    a.fetch(max_records=3, share_acquire_mode=1)
    a.acknowledge((3, 3, ACCEPT))
    a.fetch(max_records=2, share_acquire_mode=1)
    a.fetch(max_records=50, share_acquire_mode=1, batch_size=1)


@case(2)
def limits_of_a_fetch(talk, version):
    queue = Queue(talk, version, 2, 2)
    a = queue.member("a")
    a.fetch(max_bytes=1)
    a.fetch(max_records=0)
    a.fetch(max_bytes=0)
    a.fetch(partitions=(), forget=[0])
    a.fetch(min_bytes=1 << 20, max_wait_ms=100)


@case(2)
def the_limit_on_locks(talk, version):
    queue = Queue(talk, version, 60, 60, 60, share_partition_max_record_locks=100)
    a = queue.member("a")
    a.fetch()
    a.acknowledge((1, 119, ACCEPT))
    a.fetch(**NOTHING)
    a.acknowledge((0, 0, ACCEPT))
    a.fetch()


@case(2)
def records_that_keep_failing(talk, version):
    queue = Queue(talk, version, 4)
    a = queue.member("a")
    wait = {}
    while got := acquired(a.fetch(**wait)):
        a.acknowledge(*((first, last, RELEASE) for first, last, _ in got))
        wait = NOTHING if got == [(3, 3, 5)] else {}


@case(2)
def records_come_back_when_their_member_goes(talk, version):
    queue = Queue(talk, version, 3, share_delivery_count_limit=10)
    a, b, c, d = map(queue.member, "abcd")
    a.fetch()
    b.fetch(**NOTHING)
    a.acknowledge((0, 0, ACCEPT), epoch=-1)
    b.fetch(**LATE)
    c.fetch(**NOTHING)
    b.fetch((1, 1, ACCEPT), epoch=-1)
    c.fetch(**LATE)
    d.fetch(**NOTHING)
    c.wire.close()
    d.fetch(**LATE)


@case(2)
def locks_are_renewed(talk, version):
    a = Queue(talk, version, 3, share_record_lock_duration_ms=50_000).member("a")
    a.fetch()
    a.acknowledge((0, 2, RENEW, ACCEPT, RENEW), is_renew_ack=True)
    a.fetch((0, 0, RENEW), **ONLY_RENEWS)
    a.acknowledge((1, 1, RENEW), is_renew_ack=True)
    a.fetch((0, 0, RENEW), is_renew_ack=True)


@case(2)
def a_group_forbids_renewals(talk, version):
    a = Queue(talk, version, 1, share_renew_acknowledge_enable="false").member("a")
    a.fetch()
    a.acknowledge((0, 0, RENEW), is_renew_ack=True)


@case(2)
def a_new_group_begins_at_the_latest_offset(talk, version):
    queue = Queue(talk, version, 2, start=-1)
    a = queue.member("a")
    a.fetch(min_bytes=0)
    queue.put(1)
    a.fetch()


@case(2)
def a_new_group_begins_at_the_start_of_the_log(talk, version):
    queue = Queue(talk, version, 2, 3, start=-1, share_auto_offset_reset="earliest")
    outer = DeleteRecordsRequest
    cut = outer.DeleteRecordsTopic(name=queue.topic.name, partitions=[outer.DeleteRecordsPartition(offset=3)])
    talk.quietly(outer(topics=[cut], timeout_ms=30_000), 2)
    queue.member("a").fetch()


@case(2)
def aborted_records_are_left_out(talk, version):
    queue = Queue(talk, version, 1, share_isolation_level="read_committed")
    producer = Transactor(talk)
    producer.begin()
    producer.add(3, (queue.topic, 0))
    producer.produce(9, queue.topic, b"aborted", b"too")
    producer.end(3, commit=False)
    producer.wait_for("CompleteAbort")
    queue.put(1)
    a, offsets = queue.member("a"), []
    while 4 not in offsets:
        offsets += [offset for first, last, _ in acquired(a.fetch()) for offset in range(first, last + 1)]
        talk.transcript.pop()  # Apache Kafka may take more fetches
    talk.note("acquired", offsets)


@case(2)
def dead_letters(talk, version):
    letters = Talk(talk.side, f"dlq.{talk.name()}").create(configs={"errors.deadletterqueue.group.enable": "true"})
    queue = Queue(
        talk,
        version,
        3,
        errors_deadletterqueue_topic_name=letters.name,
        errors_deadletterqueue_copy_record_enable="true",
        share_delivery_count_limit=2,
    )
    a = queue.member("a")

    def written():
        answer = talk.quietly(fetch(12, (letters, [wanted()])), 12).responses[0].partitions[0]
        return [record for batch in iter_batches(answer.records) for record in batch.records()]

    a.fetch()
    a.acknowledge((0, 2, ACCEPT, REJECT, RELEASE))
    talk.wait_until(lambda: len(written()) == 1)
    a.fetch()
    a.acknowledge((2, 2, RELEASE))
    talk.wait_until(lambda: len(written()) == 2)
    talk.note("letters", [(bytes(each.key), bytes(each.value), each.headers) for each in written()])


@case(2, difference=DIFFERENCE)
def only_acquired_batches_are_sent(talk, version):
    a = Queue(talk, version, 1, 1, 1).member("a")
    a.fetch()
    a.acknowledge((0, 2, RELEASE, ACCEPT, RELEASE))
    a.fetch()
