"""`_schemas` of other registries is understood whole, also when the topic was compacted."""

from __future__ import annotations

import pytest

from tests.support.registry.foreign_schemas import CONFLUENT, KARAPACE, ORDER, Records
from tests.support.registry.memory_registry import MemoryRegistry


def opened(records: Records, *, compacted: bool) -> MemoryRegistry:
    """A registry that has read them. An unreadable record raises."""
    registry = MemoryRegistry()
    encoded = [(key.encode(), None if value is None else value.encode()) for key, value in records]
    last = dict(encoded) if compacted else {}
    for key, value in encoded:
        if not compacted or last[key] is value:
            registry.log.replay(key, value)
    return registry


@pytest.mark.parametrize("compacted", [False, True])
async def test_confluents(compacted: bool) -> None:
    registry = opened(CONFLUENT, compacted=compacted)
    assert await registry("GET /subjects") == [":.eu:orders-value", "box", "item", "orders-value"]
    assert await registry("GET /subjects?deletedOnly=true") == ["old-value"]
    assert await registry("GET /schemas/ids/1/schema") == await registry("GET /schemas/ids/1/schema?subject=old-value")
    assert (await registry("GET /schemas/ids/1?subject=:.eu:orders-value"))["schema"] == '"long"'
    assert await registry("GET /subjects/orders-value/versions") == [1, 2]
    box = await registry("GET /subjects/box/versions/latest")
    assert (box["id"], box["schemaType"], box["metadata"]["properties"]) == (4, "PROTOBUF", {"owner": "shop"})
    assert await registry("GET /subjects/item/versions/1/referencedby") == [4]
    assert await registry("GET /config") == {"compatibilityLevel": "FORWARD"}
    assert (await registry("GET /config/orders-value"))["compatibilityLevel"] == "NONE"
    assert (await registry.refused("GET /config/item"))[0] == 40408
    assert await registry("GET /mode/item") == {"mode": "READONLY"}
    assert (await registry.refused("GET /mode/old-value"))[0] == 40409
    assert (await registry.refused("GET /subjects/gone/versions?deleted=true"))[0] == 40401
    assert await registry.register("orders-value", ORDER) == 2
    assert await registry.register("new", '"double"') == 11


async def test_karapaces() -> None:
    registry = opened(KARAPACE, compacted=False)
    assert await registry("GET /subjects/orders-value/versions") == [2]
    assert await registry("GET /subjects/orders-value/versions?deleted=true") == [1, 2]
    assert (await registry("GET /schemas/ids/1"))["schema"] == ORDER
    assert await registry.register("new", '"double"') == 3
