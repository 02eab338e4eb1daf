"""The events of a captured table that is copied again, made by hand."""

from collections import Counter

from barnabas.connect.changes.headers import COPY, EPOCH, ROW, Epoch, LatestSnapshot, RowHeader
from barnabas.connect.data import Schema, SinkRecord

SOURCE = "shop.public.t"
_SCHEMAS = {int: "int32", str: "string"}


def _struct(row, optional):
    def of(value):
        return Schema("int64" if type(value) is int and value >= 2**31 else _SCHEMAS.get(type(value), "string"))

    return Schema.struct({name: of(it).replace(optional=optional) for name, it in row.items()}, optional=optional)


class CapturedTable:
    """Each event has the header as it is then. A key's first value chooses its partition, unless one is given."""

    def __init__(self, topic="t", source=SOURCE, partitions=2):
        self.topic, self.partitions, self.key = topic, partitions, ("id",)
        self.copy = {"table": source, "number": 1}
        self._ends, self._epoch = Counter(), None

    def migrate(self, *, removal=True, phase=""):
        number = self.copy["number"] + 1
        self.copy |= {"number": number, "phase": phase, "rows": 0} | ({"removal": number} if removal else {})

    def snapshot(self, *rows, removal=True, **options):
        """All rows but the last come while it is running."""
        self.migrate(removal=removal, phase="running")
        events = [self.write(row, is_read=True, **options) for row in rows[:-1]]
        self.copy |= {"phase": "ended", "rows": len(rows)}
        return [*events, self.write(rows[-1], is_read=True, **options) if rows else self._event("t", {}, is_read=True)]

    def write(self, row, *, is_read=False, **options):
        return self._event("r" if is_read else "u", row, is_read=is_read, **options)

    def truncate(self):
        self._epoch = Epoch(self.copy["table"], 1, (self._ends.total() + 1, 0))
        return self._event("t", {})

    def delete(self, row, **options):
        return self._event("d", row, **options)

    def _event(self, op, row, *, is_read=False, partition=None, missing=()):
        key = {name: row[name] for name in self.key} if row else None
        if partition is None:
            partition = sum(str(row[self.key[0]]).encode()) % self.partitions if key else 0
        own = _struct(row or {"id": 0}, True)
        source = Schema.struct({"table": Schema("string")})
        fields = {"before": own, "after": own, "source": source, "op": Schema("string")}
        value = {"before": None, "after": row if op in "ru" else None, "source": {"table": "t"}, "op": op}
        headers = [COPY.header(LatestSnapshot(**self.copy, is_read=is_read))]
        headers += [ROW.header(RowHeader(missing))] if missing else []
        headers += [EPOCH.header(self._epoch)] if self._epoch else []
        self._ends[partition] += 1
        schemas = Schema.struct(fields, name="t.Envelope"), key and _struct(key, False)
        return SinkRecord(self.topic, value, key, *schemas, headers, partition, offset=self._ends[partition] - 1)
