"""What a seed draws: a table, its history, and the way to its copies.

Most rows have a value in one column only, so that a refused value hides no other. Each write gives its row a new `rev`.
"""

import itertools
import random
import re
from dataclasses import dataclass, replace

from tests.support.connect.copies.column_types import TYPES, Type

SOURCES = ("capture", "poll-postgres", "capture-mariadb", "poll-mariadb")
CONVERTERS = ("json", "plain", "avro", "json-schema", "protobuf")
TABLES = (*(name + how for name in ("postgres", "mariadb") for how in ("", "-declared", "-narrow")), "sqlite")
MIRRORS = (*TABLES, "iceberg-mirror")
"""They take whole change events."""
SINKS = (*MIRRORS, "iceberg", "s3-parquet", "s3-avro", "s3-json", "file-jsonl", "file-csv", "search")
ZONES = {"UTC": "+00:00", "Asia/Kathmandu": "+05:45", "America/New_York": "-05:00", "Europe/Oslo": "+01:00"}
CHANCES = {
    "defaults": 0.5,
    "beyond": 0.25,
    "large": 0.5,
    "full-identity": 0.4,
    "typed-key": 0.3,
    "dated": 0.4,
    "new-keys": 0.5,
    "truncate": 0.3,
    "add": 0.3,
    "add-default": 0.1,
    "drop": 0.3,
    "widen": 0.3,
    "partitions": 0.5,
    "flat": 0.2,
    "strings": 0.15,
    "by-time": 0.5,
    "only-time": 0.2,
    "deferrable": 0.1,
    "generated": 0.15,
    "kill": 0.12,
    "incremental": 0.25,
}
_ONLY_CAPTURED = {
    "incremental",
    "full-identity",
    "new-keys",
    "truncate",
    "add-default",
    "flat",
    "strings",
    "deferrable",
}
_IMPLIED = {"only-time": "by-time", "deferrable": "full-identity"}
_KEYS = ("bigint", "numeric(9,2)", "decimal(9,2)", "varchar(20)", "date", "timestamptz", "datetime(6)", "uuid")
START, CATCH_UP, KILL = "start the connectors", "wait for the source", "kill the worker"
SNAPSHOT = "ask for an incremental snapshot"


@dataclass(frozen=True)
class Column:
    name: str
    type: Type
    role: str = "value"
    """Or the feature that it serves."""
    default: bool = False

    @property
    def is_always_filled(self):
        return self.role in ("typed-key", "dated")

    @property
    def is_added(self):
        return self.role in ("add", "add-default")

    @property
    def declaration(self):
        if self.role == "generated":
            return f"{self.name} {self.type.sql} GENERATED ALWAYS AS (rev * 10) STORED"
        return f"{self.name} {self.type.sql}" + (f" DEFAULT {self.type.values[0]}" if self.default else "")


@dataclass(frozen=True)
class Case:
    seed: int
    source: str
    converter: str
    sinks: tuple[str, ...]
    zone: str
    features: frozenset[str]
    columns: tuple[Column, ...]

    def __str__(self):
        return f"seed {self.seed}: {self.source}, {self.converter}, {self.zone}, {' '.join(sorted(self.features))}"

    @property
    def dialect(self):
        return "mariadb" if self.source.endswith("mariadb") else "postgres"

    @property
    def is_captured(self):
        return self.source.startswith("capture")

    @property
    def may_repair(self):
        """Whether a migration may make the source send rows again."""
        if "incremental" in self.features:  # its snapshot.mode=no_data turns repairs off
            return False
        seems_rewritten = self.source == "capture" and {"add", "truncate"} <= self.features  # if the stream is behind
        return seems_rewritten or (self.is_captured and bool(self.having("add-default", "widen")))

    @property
    def key(self):
        return ", ".join(["id", *(each.name for each in self.having("typed-key"))])

    def having(self, *roles):
        return [each for each in self.columns if each.role in roles]

    def last_type(self, column):
        return TYPES[self.dialect][column.type.wider] if column.role == "widen" else column.type

    def tamed(self, names):
        """These columns lose their rarest values. One that has none goes."""
        columns = [each for each in self.columns if each.name not in names or each.type.beyond]
        return replace(self, columns=tuple(_tame(each) if each.name in names else each for each in columns))


def _tame(column):
    return replace(column, type=replace(column.type, beyond=()))


def draw(seed, *, source=None, converter=None, sinks=None, features=None, types=None, without=()):
    """An argument takes the place of what is drawn. `without` names features and sinks."""

    def chance(purpose):
        return random.Random(f"{seed} {purpose}")

    source = source or SOURCES[seed % 4]
    is_captured = source.startswith("capture")
    converter = converter or CONVERTERS[seed % 5]
    if features is None:
        features = [name for name, share in CHANCES.items() if chance(name).random() < share]
    features = set(features) - {*without, *(["by-time", "only-time"] if is_captured else _ONLY_CAPTURED)}
    if source == "capture-mariadb":
        features -= {"full-identity", "deferrable"}
    features |= {_IMPLIED[name] for name in features & _IMPLIED.keys()}
    if is_captured and converter == "plain" and chance("unwrapped").random() < 0.5:
        features.add("flat")
    if "flat" in features:
        features.discard("truncate")
    possible = [each for each in SINKS if each not in without and _fits(each, source, converter, features)]
    sinks = sinks or chance("sinks").sample(possible, min(5, len(possible)))

    known = TYPES["mariadb" if source.endswith("mariadb") else "postgres"]
    types = known if types == ["all"] else types
    roles = [("value", name) for name in types or chance("types").sample(list(known), 10)]
    choices = dict.fromkeys(("add", "add-default", "drop"), tuple(known)) | {
        "typed-key": [name for name in _KEYS if name in known],
        "dated": [name for name in known if known[name].kind in ("date", "timestamp")],
        "widen": [name for name in known if known[name].wider],
        "generated": ["bigint"],
    }
    roles += [(role, chance(f"type {role}").choice(names)) for role, names in choices.items() if role in features]
    columns = []
    for number, (role, name) in enumerate(roles):
        default = role == "value" and "defaults" in features and chance(f"default {name}").random() < 0.4
        label = "_".join(re.findall("[a-z0-9]+", name.replace("[]", " array"))[:4])
        column = Column(f"c{number}_{label}", known[name], role, default or role == "add-default")
        columns.append(column if "beyond" in features and role == "value" else _tame(column))
    sinks = tuple(each for each in possible if each in sinks)
    return Case(seed, source, converter, sinks, chance("zone").choice(list(ZONES)), frozenset(features), tuple(columns))


def _fits(sink, source, converter, features):
    """Leaves out what a sink cannot do whatever the types are. The search sink never changes older documents."""
    if sink == "search" and features & {"truncate", "typed-key", "add-default"}:
        return False
    if sink == "file-csv" and features & {"add", "add-default"}:
        return False
    if converter != "plain" or sink in MIRRORS:
        return True
    return sink not in ("s3-parquet", "s3-avro") and (source.startswith("poll") or "flat" in features)


class History:
    """The statements of a case. `columns` are those that the table has after the last step."""

    def __init__(self, case):
        self.case = case
        self.columns = [each for each in case.columns if not each.is_added]
        self.dropped_at = None
        self._numbers = itertools.count(1)
        self._rows = {}
        self._random = random.Random(case.seed)
        self._stamp = {}

    def steps(self):
        """Each is START, CATCH_UP, KILL, SNAPSHOT, or the statements of a transaction that writes no row twice."""
        features = self.case.features
        yield self._create()
        yield self._fill(self.columns)
        yield START
        yield CATCH_UP
        middle = [[self._fill_again], [self._update]]
        if self.case.is_captured:
            middle.append([self._delete])
        if "new-keys" in features:
            middle.append([self._change_keys])
        if "deferrable" in features:
            middle.append([self._rotate_keys])
        if "truncate" in features:
            middle.append([self._truncate, self._fill_again])
        for column in self.case.having("add", "add-default", "drop", "widen"):
            middle.append([lambda: CATCH_UP, lambda column=column: self._alter(column)])
            middle[-1].append(lambda name=column.name: self._fill([c for c in self.columns if c.name == name]))
        self._random.shuffle(middle)
        if "incremental" in features:
            middle.insert(self._random.randint(0, len(middle)), [lambda: SNAPSHOT])
        if "kill" in features:
            middle.insert(self._random.randint(1, len(middle)), [lambda: KILL])
        for step in itertools.chain(*middle):
            yield step()
        yield [self._set(id, {}) for id, (_, large) in self._rows.items() if large or id % 5 == 0]

    def insert(self, values):
        """The new row's id, and the statement."""
        id = next(self._numbers)
        row = {each.name: each.type.values[id % 2] if each.is_always_filled else "NULL" for each in self.columns}
        row |= {each.name: "DEFAULT" for each in self.case.having("generated")}
        row |= {"id": str(id), "rev": str(id), **self._stamp, **values}
        return id, f"INSERT INTO t ({', '.join(row)}) VALUES ({', '.join(row.values())})"

    def _create(self):
        case = self.case
        parts = ["id integer NOT NULL", "rev integer NOT NULL", *(each.declaration for each in self.columns)]
        if "by-time" in case.features:
            clocks = {
                "postgres": [("timestamptz(3)", "now()"), ("timestamp(3)", "now() AT TIME ZONE 'UTC'")],
                "mariadb": [("timestamp(3)", "now(3)"), ("datetime", "utc_timestamp()")],
            }
            type, self._stamp["changed"] = self._random.choice(clocks[case.dialect])
            parts.append(f"changed {type} NOT NULL")
        parts.append(f"PRIMARY KEY ({case.key})" + " DEFERRABLE" * ("deferrable" in case.features))
        statements = [f"CREATE TABLE t ({', '.join(parts)})"]
        if "full-identity" in case.features:
            statements.append("ALTER TABLE t REPLICA IDENTITY FULL")
        if case.dialect == "postgres":
            statements += [f"ALTER TABLE t ALTER {c.name} SET STORAGE EXTERNAL" for c in self.columns if c.type.large]
        return statements

    def _fill(self, columns):
        columns = [each for each in columns if not each.is_always_filled and each.role != "generated"]
        statements = []
        for column in columns:
            large = [column.type.large] if column.type.large and "large" in self.case.features else []
            for value in (*column.type.values, *column.type.beyond, *large, *["DEFAULT"] * column.default):
                id, statement = self.insert({column.name: value})
                self._rows[id] = column.name, value in large
                statements.append(statement)
        return [*statements, self.insert({each.name: each.type.values[0] for each in columns})[1]]

    def _fill_again(self):
        return self._fill(self.columns)

    def _some(self):
        return self._random.sample(list(self._rows), len(self._rows) // 8)

    def _set(self, id, values):
        values = {"rev": next(self._numbers), **self._stamp, **values}
        return f"UPDATE t SET {', '.join(f'{name} = {value}' for name, value in values.items())} WHERE id = {id}"

    def _update(self):
        values = {each.name: [*each.type.values, "NULL", "NULL"] for each in self.columns}
        chosen = [(id, self._rows[id][0]) for id in self._some()]
        return [self._set(id, {name: self._random.choice(values[name])}) for id, name in chosen if name in values]

    def _delete(self):
        return [f"DELETE FROM t WHERE id = {id}" for id in self._some() if self._rows.pop(id)]

    def _change_keys(self):
        moves = {id: next(self._numbers) for id in self._some()}
        self._rows = {moves.get(id, id): row for id, row in self._rows.items()}
        return [self._set(old, {"id": new}) for old, new in moves.items()]

    def _rotate_keys(self):
        ids = self._some()
        moves = dict(zip(ids, ids[1:] + ids[:1], strict=True))
        self._rows = {moves.get(id, id): row for id, row in self._rows.items()}
        rows = ", ".join(f"({old}, {new}, {next(self._numbers)})" for old, new in moves.items())
        return [f"UPDATE t SET id = b, rev = c FROM (VALUES {rows}) AS moves (a, b, c) WHERE id = a"] if ids else []

    def _truncate(self):
        self._rows.clear()
        return ["TRUNCATE t"]

    def _alter(self, column):
        if column.is_added:
            self.columns.append(column)
            return [f"ALTER TABLE t ADD {column.declaration}"]
        self.columns.remove(column)
        if column.role == "drop":
            self.dropped_at = next(self._numbers)
            return [f"ALTER TABLE t DROP {column.name}"]
        wider = _tame(replace(column, type=self.case.last_type(column)))
        self.columns.append(wider)
        change = f"ALTER {column.name} TYPE" if self.case.dialect == "postgres" else f"MODIFY {column.name}"
        return [f"ALTER TABLE t {change} {wider.type.sql}"]
