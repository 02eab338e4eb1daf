"""The snapshot and the binlog give the same value for every type, and it is the right one."""

import json
import random
from decimal import Decimal

import pytest

from barnabas.connect.api import FatalError
from barnabas.connect.changes.headers import COLUMNS, ROW
from tests.support.connect.debezium.events import encoded
from tests.support.connect.mysql.events import run
from tests.support.connect.mysql.in_a_driver import Watcher, drained
from tests.support.tiers import sample

PRECISE = {"bigint.unsigned.handling.mode": "precise"}
LETTERS = "az \\~'\"\0\n\x1f\x7f\x81é€ßЖ～表한😀"


def kinds(chance, flavor, charsets):
    """Types, each with a function that draws a literal. The server cuts what does not fit."""
    between, choice = chance.randint, chance.choice

    def text():
        return "".join(chance.choices(LETTERS, k=between(0, 6)))

    def string(value=None):
        return f"_utf8mb4 x'{(value or text()).encode().hex()}'"

    def binary(size):
        return f"x'{bytes(choice((0, 0, 32, 255, between(0, 255))) for _ in range(size)).hex()}'"

    def whole():
        return between(-(2 ** between(0, 63)), 2 ** between(0, 64))

    def double():
        return round(chance.uniform(-9, 9), choice((0, 2, 17))) * 10.0 ** choice(
            (0, between(-20, 20), between(-300, 300))
        )

    def clock(hours):
        hour, micros = choice((0, between(0, hours))), choice((0, between(0, 999999)))
        return f"{hour}:{choice((0, 59))}:{choice((0, 1, 59))}.{micros:06}"

    def moment(first, last):
        return f"'{between(first, last):04}-{between(0, 12)}-{between(0, 31)} {clock(23)}'"

    def document(depth=2):
        simple = [None, True, False, whole(), double(), double(), text(), "x" * choice((200, 200, 70_000))]
        items = [document(depth - 1) for _ in range(between(0, 4) if depth else 0)]
        return choice((choice(simple), choice(simple), items, {text(): each for each in items}))

    for name in ("tinyint", "smallint", "mediumint", "int", "bigint"):
        yield from ((f"{name} {how}", whole) for how in ("", "unsigned", "zerofill"))
    yield from ((name, double) for name in ("float", "double", "float(7,2)", "double(20,3) zerofill"))
    for digits in range(7):
        size = between(1, 65)
        scale = between(0, min(size, 30))
        yield f"decimal({size},{scale}) {choice(('', '', 'zerofill'))}", lambda: f"{whole()}.{abs(whole())}"
        yield f"time({digits})", lambda: f"'{choice(('', '-'))}{clock(838)}'"
        yield f"datetime({digits})", lambda: moment(0, 9999)
        yield f"timestamp({digits})", lambda: moment(1970, 2037)
        yield f"bit({between(1, 64)})", lambda: abs(whole())
    texts = ("char(4)", "char(255)", "varchar(9)", "varchar(300)", "tinytext", "longtext")
    for charset in charsets:
        yield (
            f"{choice(texts)} CHARSET {charset}",
            string,
        )
    for name in ("binary(16)", "binary(3)", "varbinary(300)", "tinyblob", "mediumblob"):
        yield name, lambda: binary(between(0, 5))
    yield "date", lambda: moment(0, 9999)
    yield "year", lambda: between(1890, 2160)
    yield f"enum('it''s','é','a\\\\b','') CHARSET {choice(('latin1', 'utf8mb4', 'utf16'))}", lambda: between(1, 4)
    yield f"enum{tuple(f'e{n}' for n in range(300))}", lambda: between(0, 300)
    yield f"set{(*(f's{n}' for n in range(between(2, 63))),)}", lambda: abs(whole())
    yield "json", lambda: string(json.dumps(document()))
    yield (
        "json",
        lambda: f"JSON_ARRAY(-1.50, now(6), curdate(), CAST('-{clock(838)}' AS time(6)), x'{'61' * between(0, 70)}')",
    )
    yield from ((name, lambda: f"POINT({double()}, {double()})") for name in ("point", "geometry"))
    if flavor == "mysql":
        yield "vector(3)", lambda: f"STRING_TO_VECTOR('[{chance.random()}, 1]')"
    else:
        yield from (
            ("uuid", lambda: f"x'{chance.randbytes(6).hex()}{choice('147')}000800000{between(10, 99)}00000000'"),
            ("inet6", lambda: binary(16)),
            ("inet4", lambda: binary(4)),
        )
        yield from (
            (f"{name} COMPRESSED", lambda: string(text() * 40)) for name in ("text", "varchar(300)", "varbinary(255)")
        )


def both_ways(db, table, inserts, settings=PRECISE):
    """The binlog's records, after a comparison with those of a snapshot."""
    db.sql("SET sql_mode = ''", f"CREATE TABLE t ({table})")
    with Watcher(db, settings) as watcher:
        watcher.drain()
        db.sql("SET sql_mode = 'ALLOW_INVALID_DATES'", *(f"INSERT IGNORE INTO t {each}" for each in inserts))
        streamed = watcher.drain()
    assert len(streamed) == len(inserts)
    for change, row in zip(streamed, drained(db, settings).records, strict=True):
        for name, value in row.value["after"].items():
            assert change.value["after"][name] == value, name
            assert change.value_schema.fields["after"].fields[name] == row.value_schema.fields["after"].fields[name]
        assert (encoded(change)[1], ROW.read(change), COLUMNS.read(change)) == (
            encoded(row)[1],
            ROW.read(row),
            COLUMNS.read(row),
        )
    return streamed


@pytest.mark.parametrize("seed", sample(range(30), every=15, rest=pytest.mark.proof))
def test_the_snapshot_and_the_binlog_agree(db, flavor, seed):
    chance = random.Random(seed)
    charsets = ["utf8mb4", *chance.sample(sorted(row[0] for row in db.sql("SHOW CHARSET")), 8)]
    columns = list(kinds(chance, flavor, charsets))
    chance.shuffle(columns)
    table = ", ".join(f"c{n}_{name[:3]} {name} NULL" for n, (name, _) in enumerate(columns))
    rows = [", ".join(str(draw()) if chance.random() < 0.9 else "NULL" for _, draw in columns) for _ in range(30)]
    settings = PRECISE | {
        "time.precision.mode": chance.choice(("adaptive_time_microseconds", "connect", "isostring", "nanoseconds")),
        "decimal.handling.mode": chance.choice(("precise", "string")),
    }
    both_ways(db, f"id int PRIMARY KEY, {table}", [f"VALUES ({n}, {row})" for n, row in enumerate(rows)], settings)


def test_awkward_values(db):
    cases = [
        ("set('a')", "''", ""),
        ("binary(3)", "'a'", b"a\0\0"),
        ("bigint unsigned", 2**64 - 1, Decimal(2**64 - 1)),
        ("time(2)", "'-00:00:00.01'", -10_000),
        ("time", "'-838:59:59'", -3_020_399_000_000),
        ("timestamp NULL", "'2025-01-13 05:45:00'", "2025-01-13T00:00:00Z"),
        ("float", "1.2345678", 1.2345678),
        ("year", "0", 0),
        ("enum('a')", "'b'", ""),
        ("date NOT NULL", "'0000-00-00'", None),
    ]
    table = ", ".join(f"c{n} {kind}" for n, (kind, _, _) in enumerate(cases))
    [record] = both_ways(db, table, [f"VALUES ({', '.join(str(value) for _, value, _ in cases)})"])
    assert list(record.value["after"].values()) == [expected for _, _, expected in cases]
    assert ROW.read(record).texts == {"c9": "0000-00-00"}


def test_generated_and_invisible_columns_come_and_those_of_indexes_do_not(db, flavor):
    index = "UNIQUE (t)" if flavor == "mariadb" else "INDEX ((a + 5))"
    table = f"a int, v int AS (a + 1) VIRTUAL, s int AS (a + 2) STORED, i int DEFAULT 4 INVISIBLE, t text, {index}"
    [record] = both_ways(db, table, ["(a) VALUES (1)"])
    assert record.value["after"] == {"a": 1, "v": 2, "s": 3, "i": 4, "t": None}


@pytest.mark.parametrize("key", ["PRIMARY KEY (b(2), a)", "UNIQUE (c), UNIQUE z (b, a), UNIQUE (a, d)"])
def test_both_have_the_same_key(db, key):
    [record] = both_ways(
        db, f"a int NOT NULL, b char(5) NOT NULL, c int, d int NOT NULL, {key}", ["VALUES (1, 'tea', 2, 3)"]
    )
    assert list(record.key.items()) == [("b", "tea"), ("a", 1)]


@pytest.mark.proof
def test_a_row_may_be_longer_than_a_packet(db):
    db.sql("SET GLOBAL max_allowed_packet = 67108864")
    [record] = both_ways(db, "a longtext", ["VALUES (repeat('x', 17000000))"])
    assert len(record.value["after"]["a"]) == 17_000_000


def test_an_unsigned_number_never_turns_negative(db):
    run(db, f"CREATE TABLE t (n bigint unsigned); INSERT INTO t VALUES ({2**63})")
    with pytest.raises(FatalError, match=r"t\.n is too large; set bigint.unsigned.handling.mode=precise"):
        drained(db)


def test_a_uuid_is_still_known_after_its_column_is_dropped(db, only):
    only("mariadb")
    run(db, "CREATE TABLE t (id int, u uuid, a inet6)")
    offsets, row = drained(db).offsets, {"id": 1, "u": "123e4567-e89b-12d3-a456-426614174000", "a": "2001:db8::"}
    run(db, f"INSERT INTO t VALUES {tuple(row.values())}; ALTER TABLE t DROP u")
    assert [each.value["after"] for each in drained(db, offsets=offsets).records] == [row]
