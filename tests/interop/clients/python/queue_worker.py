"""A worker of a share group, with librdkafka. See clients/test_share_consumers.py for its arguments."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def work(bootstrap, group, topic, deliveries, mode, _acquire_mode):
    queue = ShareConsumer({"bootstrap.servers": bootstrap, "group.id": group, "share.acknowledgement.mode": mode})
    queue.subscribe([topic])
    left = int(deliveries)
    while left > 0:
        for record in queue.poll(0.2):
            assert record.error() is None, record.error()
            value, count = record.value().decode(), record.delivery_count()
            if mode == "explicit":
                outcomes = {("reject", 1): AcknowledgeType.REJECT, ("release", 1): AcknowledgeType.RELEASE}
                queue.acknowledge(record, outcomes.get((value, count), AcknowledgeType.ACCEPT))
            print(value, count)
            left -= 1
        errors = [error for error in queue.commit_sync().values() if error is not None]
        assert not errors, errors
    queue.close()


if __name__ == "__main__":
    work(*sys.argv[1:])
