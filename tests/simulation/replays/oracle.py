"""What DuckDB makes of the input, what the output topic says, and how the two differ."""

import json
from collections import Counter

import duckdb

from tests.simulation.replays.inputs import CLOSING

OFFLINE = {
    "autoinstall_known_extensions": False,
    "autoload_known_extensions": False,
    "enable_external_access": False,
    "threads": 1,
}
_SHOWN = 8


def expected(case, rows):
    with duckdb.connect(config=OFFLINE) as database:
        for name, topic in case.inputs.items():
            values = ", ".join(_literal(row) for row in rows if row.topic == name and row.counts_in(case))
            latest = "QUALIFY t = max(t) OVER (PARTITION BY k) AND n IS NOT NULL"
            database.execute(f"""
                CREATE TABLE {name}_log (k TEXT, t BIGINT, id TEXT, a TEXT, b TEXT, n BIGINT);
                INSERT INTO {name}_log VALUES {values};
                CREATE TABLE {name} AS FROM {name}_log {"" if topic.kind == "stream" else latest};""")
        database.execute("".join(case.batch()))
        found = database.execute(f"SELECT {', '.join(_columns(case))} FROM {case.output}").fetchall()
    return Counter(tuple(map(_comparable, row)) for row in found)


def written(case, records):
    if case.steps[-1].gives == "table":
        records = [record for record in {it.key: it for it in records}.values() if record.value is not None]
    rows = [_decoded(case, record) for record in records]
    names = _columns(case)
    return Counter(tuple(_comparable(row[name]) for name in names) for row in rows if not row["k"].startswith(CLOSING))


def lacks_only(got, wanted, late):
    """Whether counts in tumbling windows fall short by exactly so many rows, and none is too high."""
    got, wanted = (Counter({row[:-1]: row[-1] * times for row, times in it.items()}) for it in (got, wanted))
    return got <= wanted and wanted.total() - got.total() == late


def difference(case, got, wanted):
    lines = [f"{(got & wanted).total()} of {wanted.total()} rows are right; the columns are {_columns(case)}"]
    for title, rows in (("missing", wanted - got), ("wrong or repeated", got - wanted)):
        lines += [f"{rows.total()} {title}", *(f"  {row}" for row in sorted(rows.elements(), key=str)[:_SHOWN])]
    return "\n".join(lines)


def _literal(row):
    values = [repr(row.value[name]) if row.value else "NULL" for name in ("id", "a", "b", "n")]
    return f"('{row.key}', {row.time}, {', '.join(values)})"


def _columns(case):
    last = case.steps[-1]
    return ("k", "t", *last.columns) if last.gives == "stream" else ("k", *last.columns)


def _decoded(case, record):
    key, value, window = record.key, json.loads(record.value), getattr(case.steps[-1], "window", None)
    row = {name.lower(): each for name, each in value.items()} if isinstance(value, dict) else {"v0": value}
    if window and case.language == "python":
        key = json.loads(key)
        return row | {"k": key["key"], "since": key["start"], "until": key["end"]}
    if window:
        key = key[: -16 if window.kind == "session" else -8]
    return row | {"k": key.decode(), "t": record.timestamp}


def _comparable(value):
    """The order of arrival decides the order of a list, and the last bits of a float."""
    if isinstance(value, list | dict):
        return tuple(sorted(value.items() if isinstance(value, dict) else value))
    return round(value, 6) if isinstance(value, float) else value
