"""A consumer's commits record its topics' partitions, but not at the price of the commit."""

import pytest

from barnabas.client.blocking import Consumer, Producer


@pytest.mark.barnabas(topics=["orders"], settings={"offset.metadata.max.bytes": 0})
@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_commit_succeeds_where_no_metadata_is_allowed(in_transaction, barnabas):
    with Producer(barnabas.bootstrap) as producer:
        producer.send("orders", b"a book", partition=0)
    settings = {"group": "billing", "topics": "orders", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    with Consumer(barnabas.bootstrap, **settings) as consumer:
        next(iter(consumer))
        if in_transaction:
            with Producer(barnabas.bootstrap, transactional_id="billing") as producer, producer.transaction():
                producer.send_offsets(consumer)
        else:
            consumer.commit()
        assert consumer.committed([("orders", 0)])["orders", 0].offset == 1
