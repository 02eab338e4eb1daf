"""The producer: batching, sending, retries and transactions.

`accumulator` is the core, and `sender` its shell. It reaches brokers through `client/cluster.py`.
"""

from barnabas.client.producer.column_receipts import ColumnsMetadata, ColumnsReceipt
from barnabas.client.producer.producer import Acks, CompressionName, Producer
from barnabas.client.producer.receipts import Receipt, RecordMetadata

__all__ = ["Acks", "ColumnsMetadata", "ColumnsReceipt", "CompressionName", "Producer", "Receipt", "RecordMetadata"]
