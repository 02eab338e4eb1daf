"""Records for each transform, with what must come out. Java's own transforms are given the same cases."""

from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime, time

from barnabas.connect import Header, Schema, SinkRecord
from tests.support.connect.samples import ADDRESS, ENVELOPE, EVERY_TYPE, INT32, INT64, KEY, ORDER, STRING, event

NOON = datetime(2026, 1, 31, 12, 30, 15, 250_000, UTC)
NOON_MS = 1_769_862_615_250
DROPPED, REFUSED = "dropped", "refused"
USER = Schema.struct(
    {"id": INT32, "state": Schema("string", optional=True, default="new"), "home": ADDRESS.replace(optional=True)},
    name="shop.User",
    version=3,
    optional=True,
)
OSLO = {"city": "Oslo", "zip": 150}


def record(value, schema=None, **others):
    return SinkRecord(
        **{"topic": "users", "partition": 2, "offset": 40, "timestamp": NOON_MS, **others},
        value=value,
        value_schema=schema,
    )


def change(op, before=None, after=None):
    return record(event(op, before, after), ENVELOPE, topic="db.public.users", key={"id": 1}, key_schema=KEY)


@dataclass
class Case:
    transform: str
    config: dict
    given: SinkRecord
    expected: dict | str = field(default_factory=dict)
    """Attributes of the record that comes out, or DROPPED, or REFUSED."""

    def __str__(self):
        return " ".join([self.transform, *(f"{name}={value}" for name, value in self.config.items())])


def gives(transform, config, given, value):
    return Case(transform, config, given, {"value": value})


user = record({"id": 1, "state": None, "home": OSLO}, USER)
homeless = record({"id": 1, "state": "old", "home": None}, USER)
plain = record({"id": 1, "home": OSLO})
order = record(ORDER, EVERY_TYPE)
tombstone = record(None, key="k", key_schema=STRING)
KEEP_NULL = {"replace.null.with.default": "false"}
FILL_NULL = {"replace.null.with.default": "true"}
V2 = {"field.syntax.version": "V2"}

FIELDS = [
    gives(
        "InsertField$Value",
        {"topic.field": "t!", "partition.field": "p?", "offset.field": "o", "timestamp.field": "at", **FILL_NULL},
        user,
        {"id": 1, "state": "new", "home": OSLO, "t": "users", "p": 2, "o": 40, "at": NOON},
    ),
    gives(
        "InsertField$Value",
        {"timestamp.field": "at", "static.field": "s", "static.value": "x"},
        plain,
        {"id": 1, "home": OSLO, "at": NOON_MS, "s": "x"},
    ),
    gives("InsertField$Value", {"topic.field": "t"}, tombstone, None),
    Case("InsertField$Value", {"topic.field": "id"}, user, REFUSED),
    Case("InsertField$Key", {"topic.field": "t"}, tombstone, REFUSED),
    gives("ReplaceField$Value", {"exclude": "home", "renames": "id:no", **FILL_NULL}, user, {"no": 1, "state": "new"}),
    gives("ReplaceField$Value", {"include": "state", **KEEP_NULL}, user, {"state": None}),
    gives("ReplaceField$Value", {"include": "id,home", "exclude": "home"}, plain, {"id": 1}),
    gives(
        "MaskField$Value",
        {"fields": "name,number,paid,weight,tags,counts,at,note"},
        order,
        ORDER
        | {"name": "", "number": 0, "paid": False, "weight": 0.0, "tags": [], "counts": {}}
        | {"at": datetime(1970, 1, 1, tzinfo=UTC)},
    ),
    gives("MaskField$Value", {"fields": "name,big", "replacement": "42"}, order, ORDER | {"name": "42", "big": 42}),
    gives("MaskField$Value", {"fields": "home,absent"}, plain, {"id": 1, "home": {}, "absent": None}),
    Case("MaskField$Value", {"fields": "number", "replacement": "many"}, order, REFUSED),
    Case("MaskField$Value", {"fields": "home"}, order, REFUSED),
    Case("MaskField$Value", {"fields": "id"}, tombstone, REFUSED),
    gives("Flatten$Value", FILL_NULL, user, {"id": 1, "state": "new", "home.city": "Oslo", "home.zip": 150}),
    gives(
        "Flatten$Value", {"delimiter": "_"}, homeless, {"id": 1, "state": "old", "home_city": None, "home_zip": None}
    ),
    gives("Flatten$Value", {}, plain, {"id": 1, "home.city": "Oslo", "home.zip": 150}),
    gives("HoistField$Value", {"field": "line"}, record("a", STRING), {"line": "a"}),
    Case("HoistField$Key", {"field": "id"}, tombstone, {"key": {"id": "k"}, "value": None}),
    Case(
        "SetSchemaMetadata$Value",
        {"schema.name": "Person", **FILL_NULL},
        user,
        {"value_schema": USER.replace(name="Person"), "value": {"id": 1, "state": "new", "home": OSLO}},
    ),
    Case("SetSchemaMetadata$Value", {"schema.version": "2"}, plain, REFUSED),
    Case("ExtractField$Value", {"field": "id"}, user, {"value": 1, "value_schema": INT32}),
    gives("ExtractField$Value", {"field": "state", **FILL_NULL}, user, "new"),
    gives("ExtractField$Value", {"field": "state", **KEEP_NULL}, user, None),
    gives("ExtractField$Value", {"field": "home.city", **V2}, user, "Oslo"),
    gives("ExtractField$Value", {"field": "home.zip", **V2}, homeless, None),
    gives("ExtractField$Value", {"field": "`a.b`.c", **V2}, record({"a.b": {"c": 5}}), 5),
    gives("ExtractField$Value", {"field": "home.city"}, plain, None),
    Case("ExtractField$Value", {"field": "absent"}, user, REFUSED),
    Case("ValueToKey", {"fields": "id,home.city", **V2}, user, {"key": {"id": 1, "home.city": "Oslo"}}),
    Case("ValueToKey", {"fields": "id"}, plain, {"key": {"id": 1}, "key_schema": None}),
    Case("ValueToKey", {"fields": "id"}, tombstone, REFUSED),
]

CASTS = [
    gives(
        "Cast$Value",
        {"spec": "small:int32,weight:int64,ratio:float64,paid:int16,number:boolean,big:float32,at:int64,price:int64"},
        order,
        ORDER
        | {"small": 32767, "weight": 15 * 10**9, "ratio": 0.10000000149011612, "paid": 1, "number": True}
        | {"big": 9.223372e18, "at": NOON_MS, "price": -1},
    ),
    gives(
        "Cast$Value",
        {"spec": "weight:string,ratio:string,paid:string,raw:string,price:string,at:string,clock:string"},
        order,
        ORDER
        | {"weight": "1.5E10", "ratio": "0.1", "paid": "true", "raw": "AP8=", "price": "-1.28"}
        | {"at": "2026-01-31T12:30:15.250Z", "clock": "23:59:58.007Z"},
    ),
    gives(
        "Cast$Value",
        {"spec": "a:int32,b:float64,c:boolean,d:int8"},
        record({"a": "-12", "b": "1e3", "c": "TRUE"}),
        {"a": -12, "b": 1000.0, "c": True, "d": None},
    ),
    Case("Cast$Value", {"spec": "string"}, record(5, INT32), {"value": "5", "value_schema": STRING}),
    Case("Cast$Value", {"spec": "int8"}, record("128"), REFUSED),
    Case("Cast$Value", {"spec": "tags:string"}, order, REFUSED),
]


def timestamp(target, given, expected, **config):
    config = {"target.type": target} | {name.replace("_", "."): value for name, value in config.items()}
    return Case("TimestampConverter$Value", config, given, expected if expected == REFUSED else {"value": expected})


noon = record(NOON, Schema.timestamp())
TIMES = [
    timestamp("string", noon, "2026-01-31T12:30:15.250Z", format="yyyy-MM-dd'T'HH:mm:ss.SSSXXX"),
    timestamp("string", noon, "Sat, 31 January 26 12 o'clock PM +0000", format="EEE, d MMMM yy h 'o''clock' a Z"),
    timestamp("string", record(1_798_675_200_000, INT64), "2027 1 2026 365 4 24 UTC", format="YYYY w yyyy D u k z"),
    timestamp("unix", noon, NOON_MS // 1000, unix_precision="seconds"),
    timestamp("unix", record(date(1970, 1, 2), Schema.date()), 86_400 * 10**9, unix_precision="nanoseconds"),
    timestamp("Date", noon, date(2026, 1, 31)),
    timestamp("Time", noon, time(12, 30, 15, 250_000)),
    timestamp("Timestamp", record(NOON_MS * 1000 + 999, INT64), NOON, unix_precision="microseconds"),
    timestamp("unix", record("2026-01-31T14:30:15.250+02:00"), NOON_MS, format="yyyy-MM-dd'T'HH:mm:ss.SSSXXX"),
    timestamp("unix", record("20260131123015250"), NOON_MS, format="yyyyMMddHHmmssSSS"),
    timestamp("unix", record("31 jan 26 12:30 am, and more"), 1_769_819_400_000, format="dd MMM yy hh:mm a"),
    timestamp("unix", order, ORDER | {"at": NOON_MS}, field="at"),
    timestamp("string", record({"at": NOON_MS}), {"at": "2026"}, field="at", format="yyyy"),
    timestamp("unix", tombstone, None, field="at"),
    timestamp("unix", record("yesterday"), REFUSED, format="yyyy-MM-dd"),
    timestamp("unix", order, REFUSED, field="number"),
]

traced = replace(
    plain, headers=[Header("trace", "a", STRING), Header("keep", "b", STRING), Header("trace", "c", STRING)]
)
HEADERS_AND_TOPICS = [
    Case("InsertHeader", {"header": "v", "value.literal": "300"}, plain, {"headers": (("v", 300, Schema("int16")),)}),
    Case("DropHeaders", {"headers": "trace"}, traced, {"headers": (("keep", "b", STRING),)}),
    Case(
        "HeaderFrom$Value",
        {"fields": "id,home", "headers": "a,b", **FILL_NULL, "operation": "move"},
        user,
        {"value": {"state": "new"}, "headers": (("a", 1, INT32), ("b", OSLO, USER.fields["home"]))},
    ),
    Case(
        "HeaderFrom$Value",
        {"fields": "id", "headers": "a", "operation": "copy"},
        plain,
        {"value": plain.value, "headers": (("a", 1, None),)},
    ),
    Case("RegexRouter", {"regex": "(?<first>u)(.*)", "replacement": r"${first}\$$21"}, plain, {"topic": "u$sers1"}),
    Case("RegexRouter", {"regex": ".*", "replacement": "all-$0"}, plain, {"topic": "all-users"}),
    Case("RegexRouter", {"regex": r"\Qus\E\p{Alpha}+", "replacement": "x"}, plain, {"topic": "x"}),
    Case("RegexRouter", {"regex": "user", "replacement": "x"}, plain, {"topic": "users"}),
    Case("TimestampRouter", {}, plain, {"topic": "users-20260131", "original_topic": "users"}),
    Case("TimestampRouter", {}, replace(plain, timestamp=None), REFUSED),
    Case("Filter", {}, plain, DROPPED),
]

ADA = {"id": 1, "name": "ada", "state": None}
insert, delete = change("c", after=ADA), change("d", before=ADA)
MODE, UNWRAP = "delete.tombstone.handling.mode", "ExtractNewRecordState"
SHARDS = {"topic.regex": r"db\.(.*)\.users", "topic.replacement": "all-users"}
DEBEZIUM = [
    gives(UNWRAP, {}, insert, ADA),
    gives(UNWRAP, {}, delete, None),
    gives(UNWRAP, {}, user, user.value),
    Case(UNWRAP, {}, tombstone, DROPPED),
    Case(UNWRAP, {}, change("t"), DROPPED),
    Case(UNWRAP, {MODE: "drop"}, delete, DROPPED),
    Case(UNWRAP, {MODE: "delete-to-tombstone"}, delete, {"value": None, "value_schema": None}),
    gives(UNWRAP, {MODE: "rewrite", **FILL_NULL}, insert, ADA | {"state": "new", "__deleted": "false"}),
    gives(UNWRAP, {MODE: "rewrite", "add.fields": "op", **KEEP_NULL}, delete, ADA | {"__deleted": "true", "__op": "d"}),
    Case(
        UNWRAP,
        {MODE: "rewrite-with-tombstone", "add.headers": "op,lsn"},
        tombstone,
        {"value": None, "headers": (("__op", "d", Schema("string", optional=True)),)},
    ),
    gives(
        UNWRAP,
        {"add.fields": "table,ts_ms,source.ts_ms,id,lsn:at,absent", "add.fields.prefix": "_", "add.headers": "op,lsn"},
        insert,
        ADA | {"_table": "users", "_ts_ms": 2000, "_source_ts_ms": 1000, "_id": None, "_at": 99},
    ),
    Case(UNWRAP, {"route.by.field": "name"}, delete, {"topic": "ada"}),
    Case(
        "ByLogicalTableRouter",
        SHARDS,
        insert,
        {"topic": "all-users", "key": {"id": 1, "__dbz__physicalTableIdentifier": "db.public.users"}},
    ),
    Case(
        "ToLogicalTopicRouter",
        SHARDS
        | {"key.field.regex": r"db\.(\w+).*", "key.field.replacement": "$1", "schema.name.adjustment.mode": "avro"},
        delete,
        {"key": {"id": 1, "__dbz__sourceIdentifier": "public"}},
    ),
    Case("ByLogicalTableRouter", SHARDS | {"key.enforce.uniqueness": "false"}, insert, {"key": {"id": 1}}),
]

MAYBE_TEXT = Schema("string", optional=True)
OUTBOX_ROW = Schema.struct(
    {
        **dict.fromkeys(("id", "aggregatetype", "aggregateid", "type"), STRING),
        "payload": MAYBE_TEXT,
        "shard": INT32,
        "at": Schema("int64", name="io.debezium.time.MicroTimestamp", version=1),
    },
    name="db.public.outbox.Value",
    optional=True,
)
OUTBOX_EVENT = ENVELOPE.replace(fields={**ENVELOPE.fields, "before": OUTBOX_ROW, "after": OUTBOX_ROW})


def outbox(op="c", payload='{"item": "tea", "note": null}'):
    row = {"id": "e1", "aggregatetype": "order", "aggregateid": "7", "type": "placed", "payload": payload}
    row |= {"shard": 3, "at": 5_000_999}
    return replace(change(op, row, None) if op == "d" else change(op, None, row), value_schema=OUTBOX_EVENT)


PLACE = "table.fields.additional.placement"
SHARDED = {PLACE: "shard:partition"}
"""Java's router cannot leave a sink's record without a partition."""
OUTBOX = [
    Case(
        "EventRouter",
        SHARDED,
        outbox(payload="tea"),
        {"topic": "outbox.event.order", "key": "7", "value": "tea", "timestamp": 2000},
    ),
    Case(
        "EventRouter",
        {"route.topic.replacement": "${routedByValue}.events", PLACE: "type:header:eventType,shard:partition"},
        outbox("r"),
        {
            "topic": "order.events",
            "headers": (Header("id", "e1", STRING), Header("eventType", "placed", STRING)),
            "partition": 3,
        },
    ),
    Case(
        "EventRouter",
        {PLACE: "type:envelope,shard:partition", "table.field.event.timestamp": "at"},
        outbox(payload="tea"),
        {"value": {"payload": "tea", "type": "placed"}, "timestamp": 5000},
    ),
    Case("EventRouter", SHARDED | {"route.tombstone.on.empty.payload": "true"}, outbox(payload=" "), {"value": None}),
    Case("EventRouter", SHARDED | {"table.expand.json.payload": "true"}, outbox(payload="{tea"), {"value": "{tea"}),
    Case("EventRouter", {}, outbox("d"), DROPPED),
    Case("EventRouter", {}, outbox("u"), DROPPED),
    Case("EventRouter", {}, tombstone, DROPPED),
    Case("EventRouter", {"table.op.invalid.behavior": "fatal"}, outbox("u"), REFUSED),
    Case("EventRouter", {"table.field.event.payload": "body"}, outbox(), REFUSED),
    gives("EventRouter", {}, user, user.value),
]

CASES = [*FIELDS, *CASTS, *TIMES, *HEADERS_AND_TOPICS, *DEBEZIUM, *OUTBOX]
