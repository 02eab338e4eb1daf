"""The clients for asyncio: `from barnabas.client.aio import Admin, Consumer, Producer`.

Each is its trio client, which runs in asyncio's thread as a guest. It adds no rules.
"""

from barnabas.client.aio.clients import Admin, Cluster, Consumer, GroupMembership, Producer
from barnabas.client.aio.share_consumer import ShareConsumer
from barnabas.client.groups.committed import OffsetAndMetadata as OffsetAndMetadata
from barnabas.client.positions import ConsumerRecord as ConsumerRecord
from barnabas.client.producer.receipts import Receipt as Receipt
from barnabas.client.producer.receipts import RecordMetadata as RecordMetadata
from barnabas.client.queues.leases import ShareRecord as ShareRecord

__all__ = ["Admin", "Cluster", "Consumer", "GroupMembership", "Producer", "ShareConsumer"]
