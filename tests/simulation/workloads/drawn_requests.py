"""Requests of any API and version, drawn from their schemas: with known and unknown names and ids, and duplicates."""

from __future__ import annotations

import random
from collections.abc import Sequence
from typing import Any, Final

from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.message import Struct
from barnabas.protocol.messages import request_class
from barnabas.protocol.records.builder import build_batch
from barnabas.protocol.types import ZERO_UUID
from barnabas.server.requests.apis import APIS

_CHOICES: Final[dict[str, Sequence[Any]]] = {
    "acks": (1,),
    "timeout_ms": (1000,),
    "max_wait_ms": (0,),
    "max_bytes": (10_000,),
    "partition_max_bytes": (10_000,),
    "response_partition_limit": (1, 100),
    "session_timeout_ms": (10_000,),
    "rebalance_timeout_ms": (100,),
    "transaction_timeout_ms": (600_000,),
    "session_id": (0,),
    "session_epoch": (-1,),
    "replica_id": (-1, -1, -1, 1),
    "timestamp": (-1, -2, 0),
    "resource_type": (2, 2, 4, 4, 4, 8, 16, 32),
    "key_type": (0, 1, 2),
    "num_partitions": (1,),
    "replication_factor": (1,),
    "count": (2, 5),
    "member_id": ("", "member"),
    "member_epoch": (0, -1),
    "generation_id": (-1,),
    "generation_id_or_member_epoch": (-1,),
    "current_leader_epoch": (-1,),
    "last_fetched_epoch": (-1,),
    "protocol_type": ("other",),
    "server_assignor": (None,),
    "subscribed_topic_regex": (None, ".*"),
    "transactional_id_pattern": (None, ".*"),
    "duration_filter": (-1,),
}
"""Values with which a request gets past the handler's first checks."""
_MOSTLY_EMPTY: Final = ("assignments", "topic_partitions", "states_filter", "types_filter", "state_filters", "finished")
_SETTINGS: Final = (("retention.ms", "86400000"), ("num.io.threads", "many"), ("listeners", "PLAINTEXT://:9092,X://:1"))


def served(node: str) -> list[tuple[ApiKey, int]]:
    """Every API and version of a "broker" or a "controller"."""
    found = []
    for key, line in APIS.items():
        if getattr(line, node) is not None:
            versions = API_VERSIONS[key]
            found += [(key, each) for each in range(versions.min, versions.max_stable + 1)]
    return found


class Drawer:
    """Draws each text from `names`, and each id from `ids`. The same seed picks the same places in these lists."""

    def __init__(self, seed: object, names: Sequence[str], ids: Sequence[bytes]) -> None:
        self._rng = random.Random(str(seed))
        self._names = names
        self._ids = [*ids, ZERO_UUID]

    def request(self, key: ApiKey, version: int) -> Any:
        cls = request_class(key)
        return self._struct(cls, cls, version)

    def _struct(self, root: Any, cls: Any, version: int) -> Struct:
        struct, rng = cls(), self._rng
        for name, kind, (first, last), nullable, *_ in cls.FIELDS:
            if not first <= version <= last:
                continue
            if nullable and nullable[0] <= version <= nullable[1] and name not in _CHOICES and rng.random() < 0.4:
                setattr(struct, name, None)
            elif kind.startswith("[]"):
                count = 0 if name in _MOSTLY_EMPTY and rng.random() < 0.8 else rng.choice((0, 1, 1, 1, 2, 2, 3, 4))
                setattr(struct, name, [self._value(root, name, kind[2:], version) for _ in range(count)])
            else:
                setattr(struct, name, self._value(root, name, kind, version))
        if "Config" in cls.__name__ and hasattr(struct, "value"):
            struct.name, struct.value = rng.choice(_SETTINGS)
        if getattr(struct, "resource_type", None) in (4, 8):
            struct.resource_name = rng.choice(("", "1"))
        return struct

    def _value(self, root: Any, name: str, kind: str, version: int) -> Any:
        rng = self._rng
        if kind[0].isupper():
            return self._struct(root, getattr(root, kind), version)
        if name in _CHOICES:
            return rng.choice(_CHOICES[name])
        match kind:
            case "string":
                return rng.choice(self._names)
            case "uuid":
                return rng.choice(self._ids)
            case "bool":
                return rng.random() < 0.5
            case "bytes":
                return b""
            case "records":
                producer = rng.choice(({}, {"producer_id": 0, "producer_epoch": 0, "base_sequence": 0}))
                in_transaction = bool(producer) and rng.random() < 0.5
                return memoryview(bytes(build_batch([(1, b"k", b"v")], transactional=in_transaction, **producer)))
            case _:
                return rng.choice((0, 0, 0, 1, 2))
