"""The clients for synchronous code: `with Producer(bootstrap) as producer: producer.send("topic", b"value")`.

Each runs its trio client in a thread of its own, and adds no rules.
"""

from barnabas.client.blocking.clients import Admin, Consumer, Producer, Receipt
from barnabas.client.blocking.columns import ColumnsReceipt as ColumnsReceipt
from barnabas.client.blocking.membership import GroupMembership
from barnabas.client.blocking.share_consumer import ShareConsumer
from barnabas.client.groups.committed import OffsetAndMetadata as OffsetAndMetadata
from barnabas.client.positions import ConsumerRecord as ConsumerRecord
from barnabas.client.producer.receipts import RecordMetadata as RecordMetadata
from barnabas.client.queues.leases import ShareRecord as ShareRecord

__all__ = ["Admin", "Consumer", "GroupMembership", "Producer", "Receipt", "ShareConsumer"]
