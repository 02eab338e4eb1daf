"""Plays a case, and brings its events into a form that is the same in every run."""

import json
from pathlib import Path

from barnabas.connect.changes.headers import PREFIX
from barnabas.connect.converters.json import JsonConverter
from barnabas.connect.converters.plain import SimpleHeaderConverter

CLASS = "io.debezium.connector.postgresql.PostgresConnector"
MARKS = "zz"
"""A table that gets a row after each step. Its event says that the connector has read the step."""
_RECORDED = Path(__file__).with_name("recorded")
_CLOCKS = ("ts_ms", "ts_us", "ts_ns")
JSON = JsonConverter(JsonConverter.settings_class.parse({"replace.null.with.default": "true"}))  # as Java's
HEADERS = SimpleHeaderConverter(SimpleHeaderConverter.settings_class.parse({}))


def encoded(record):
    headers = [(header.key, HEADERS.encode("", header.schema, header.value)) for header in record.headers]
    key, value = JSON.encode("", record.key_schema, record.key), JSON.encode("", record.value_schema, record.value)
    return record.topic, key, value, headers


def config_for(database, settings=None, *, prefix="shop"):
    return {
        "plugin.name": "pgoutput",
        "topic.prefix": prefix,
        "slot.name": database.name,
        "database.hostname": database.host,
        "database.port": str(database.port),
        "database.user": database.user,
        "database.password": database.password,
        "database.dbname": database.name,
        **(settings or {}),
    }


def prepare(case, database):
    database.sql(f"{case.before}; CREATE TABLE {MARKS} (step int PRIMARY KEY)")


def play(case, database, wait_for_mark):
    """Run the steps beside a connector that is streaming."""
    for number, step in enumerate(case.steps, 1):
        database.sql(step)
        database.sql(f"INSERT INTO {MARKS} VALUES ({number})")
        wait_for_mark(number)


def comparable(records, *, names, steady=None):
    """`records` are a topic, and the JSON of a key, a value and headers. `names` of this run get the given stand-ins.

    Each schema is listed once. Positions in the log and transaction ids become their rank, and clocks a word.
    Each kind of position has its own ranks, because a commit ends where the next change begins only by chance.
    """
    schemas, ranks, events = [], {}, []

    def parsed(data):
        text = "null" if data is None else data.decode()
        for name, stand_in in names.items():
            text = text.replace(name, stand_in)
        try:
            return json.loads(text)
        except ValueError:
            return text

    def payload(data):
        if (whole := parsed(data)) is None:
            return None, None
        for part in whole["schema"].get("fields", ()):
            if part["field"] == "source":
                part["fields"] = numbered(part["fields"])
        return numbered(whole["schema"]), whole["payload"]

    def numbered(schema):
        if schema not in schemas:
            schemas.append(schema)
        return schemas.index(schema)

    def rank(kind, number):
        seen = ranks.setdefault(kind, {})
        return number and seen.setdefault(int(number), len(seen) + 1)

    for topic, key, value, headers in sorted(records, key=lambda record: record[0]):
        (key_schema, key), (value_schema, value) = payload(key), payload(value)
        for part in filter(None, (key, value)):
            (steady or _steady)(part, rank, is_boundary=topic.endswith(".transaction"))
        headers = [each for each in headers if not each[0].startswith(PREFIX)]
        headers = [[name, "any" if name.endswith("runId") else parsed(data)] for name, data in headers]
        event = {"topic": parsed(topic.encode()), "key": key, "value": value, "headers": headers}
        events.append(event | {"schemas": [key_schema, value_schema]})
    return {"events": events, "schemas": schemas}


def _steady(value, rank, *, is_boundary):
    source, transaction = value.get("source") or {}, value if is_boundary else value.get("transaction")
    for part in (value, source):
        part.update({name: "clock" for name in _CLOCKS if isinstance(part.get(name), int)})
    if source:
        is_read = value["op"] == "r"  # the transaction of a snapshot says nothing about its rows
        source["txId"] = "any" if is_read else rank("xid", source["txId"])
        kind = value["op"] if value["op"] in "mr" else "change"
        last_commit, lsn = json.loads(source["sequence"])
        source["sequence"] = [rank("commit", last_commit), rank(kind, lsn)]
        source["lsn"] = rank(kind, source["lsn"])
    if transaction:
        xid, lsn = transaction["id"].split(":")
        transaction["id"] = [rank("xid", xid), rank("commit" if transaction.get("status") == "END" else "change", lsn)]


def assert_same(ours, theirs, path=""):
    """Names the first difference. pytest would take minutes to compare the whole."""
    if isinstance(ours, dict) and isinstance(theirs, dict):
        assert list(ours) == list(theirs), f"{path}: {list(ours)} != {list(theirs)}"
        for name in ours:
            assert_same(ours[name], theirs[name], f"{path}.{name}")
    elif isinstance(ours, list) and isinstance(theirs, list):
        for index, pair in enumerate(zip(ours, theirs, strict=False)):
            assert_same(*pair, f"{path}[{index}]")
        assert len(ours) == len(theirs), f"{path}: {len(ours)} items, not {len(theirs)}"
    else:
        assert repr(ours) == repr(theirs), f"{path}: {ours!r} != {theirs!r}"


def recorded(name, folder=_RECORDED):
    """What Debezium gave for a case."""
    return json.loads((folder / f"{name}.json").read_text())


def record(name, given, folder=_RECORDED):
    """One event or schema a line, so that a diff can be read."""
    lines = {part: ",\n".join(json.dumps(each, ensure_ascii=False) for each in given[part]) for part in given}
    text = ",\n".join(f'"{part}": [\n{lines[part]}\n]' for part in given)
    folder.mkdir(exist_ok=True)
    (folder / f"{name}.json").write_text(f"{{{text}}}\n")
