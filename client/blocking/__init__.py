"""The clients for synchronous code: `with Producer(bootstrap) as producer: producer.send("topic", b"value")`.

Each runs its trio client in a thread of its own, and adds no rules.
"""

from barnabas.client.blocking.clients import Admin, Consumer, Producer, Receipt

__all__ = ["Admin", "Consumer", "Producer", "Receipt"]
