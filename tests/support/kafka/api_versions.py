"""The highest version of each API that brokers of other makers serve, and of all releases of Apache Kafka."""

from __future__ import annotations

from typing import Final

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.kafka_releases import RELEASES as RELEASES

_REDPANDA: Final = """0:7 1:11 2:3 3:7 8:8 9:7 10:2 11:6 12:3 13:4 14:3 15:4 16:2 17:1 18:3 19:5 20:3 22:1 23:4 24:3
    25:1 26:2 28:2 32:2 44:0"""

EVERY: Final = RELEASES | {
    "Redpanda": {ApiKey(int(key)): int(version) for key, _, version in (w.partition(":") for w in _REDPANDA.split())}
}
"""Also brokers that are not Apache Kafka: versions that Redpanda's source has or had (src/v/kafka/server/handlers)."""
