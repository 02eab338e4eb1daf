"""Change events for the Iceberg sink in its upsert mode."""

from collections import Counter

from barnabas.connect import SinkRecord

MIRROR = {"iceberg.tables.upsert-mode-enabled": "true"}
UNTOUCHED = "__debezium_unavailable_value"


class Topic:
    """Gives each record the next offset of its partition."""

    def __init__(self):
        self._ends = Counter()

    def record(self, key, value, *headers, partition=0, **more):
        offset = self._ends[partition]
        self._ends[partition] += 1
        return SinkRecord("orders", value, key=key, headers=headers, partition=partition, offset=offset, **more)

    def event(self, op, key, before, after, *headers, partition=0):
        value = {"op": op, "before": before, "after": after, "source": {"table": "shop.orders"}}
        return self.record(key, value, *headers, partition=partition)

    def write(self, id, *headers, partition=0, **row):
        return self.event("u", {"id": id}, None, {"id": id, **row}, *headers, partition=partition)

    def delete(self, id, *headers, partition=0):
        return self.event("d", {"id": id}, {"id": id}, None, *headers, partition=partition)

    def truncate(self, *headers):
        return self.event("t", None, None, None, *headers)


def commit(driver, *records):
    driver.put(records)
    driver.flush()


def rows_of(lake):
    return sorted(tuple(row.values()) for row in lake.rows())
