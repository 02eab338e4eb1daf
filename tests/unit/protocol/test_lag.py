"""A lag counts records, is never too small, and costs little."""

from __future__ import annotations

from functools import partial

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.lag import Span, Unread, count_records, span_of, unread_in
from barnabas.protocol.messages.fetch import FetchResponse
from barnabas.protocol.records.batch import patch
from barnabas.protocol.records.builder import build_batch


def batch(offset, records, size=1):
    built = bytearray(build_batch([(0, None, bytes(size))] * records))
    patch(built, 0, offset, 0)
    return bytes(built)


class Leader:
    """Gives the same answer for every partition."""

    def __init__(self, records=b"", error=ErrorCode.NONE):
        self.data, self.requests = FetchResponse.PartitionData(records=memoryview(records), error_code=error), 0

    async def fetch(self, request):
        self.requests += 1
        assert all(len(topic.partitions) == 1 for topic in request.topics)
        new = FetchResponse.FetchableTopicResponse
        return FetchResponse(responses=[new(topic=topic.topic, partitions=[self.data]) for topic in request.topics])


def test_a_span_lies_within_the_log():
    assert [span_of(("t", 0), committed, 4, 10).length for committed in (None, 1, 7, 10, 11)] == [6, 6, 3, 0, 0]


async def test_gaps_do_not_count_and_what_was_not_fetched_does():
    exact = partial(Unread, is_exact=True)
    right = {(1, 12): exact(4, 1), (3, 12): exact(2, 10), (3, 10): exact(0, 10), (3, 30): Unread(20, 10)}
    leader = Leader(batch(0, 3) + batch(10, 2) + batch(12, 5)[:70])
    counts = await count_records([Span("t", 0, *each) for each in right], leader.fetch, {})
    assert {span[2:]: unread for span, unread in counts.items()} == right


async def test_a_few_offsets_that_cannot_be_fetched_are_in_doubt():
    spans = [Span("t", 0, 9, 10), Span("u", 0, 0, 500)]
    counts = await count_records(spans, Leader(error=ErrorCode.TOPIC_AUTHORIZATION_FAILED).fetch, {})
    assert [unread_in(span, counts) for span in spans] == [Unread(1, 9, in_doubt=True), Unread(500, 0)]


async def test_ten_thousand_topics_cost_few_requests_and_only_once():
    spans, leader = [Span(f"t{number}", 0, 0, 1) for number in range(10_000)], Leader(batch(0, 1))
    counts = await count_records([*spans, Span("done", 0, 5, 5), Span("far", 0, 0, 5000)], leader.fetch, {})
    assert await count_records(spans, leader.fetch, counts) == counts
    heavy = Leader(batch(0, 1, size=16_000))
    await count_records(spans, heavy.fetch, {})
    assert (leader.requests, heavy.requests) == (50, 2)


def test_a_queue_with_both_markers_and_finished_records_has_only_an_upper_limit():
    def lag(records, unfinished):
        span = Span("t", 0, 0, 10)
        found = unread_in(span, {span: Unread(records, 0, is_exact=True)}, unfinished)
        return found.records, found.is_exact

    assert [lag(5, 8), lag(8, 5)] == [(5, False), (5, False)]
    assert [lag(5, 10), lag(10, 5), lag(0, 5), lag(5, 0)] == [(5, True), (5, True), (0, True), (0, True)]
