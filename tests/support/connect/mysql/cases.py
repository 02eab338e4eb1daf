"""Tables and changes for which our events must be Debezium's."""

from tests.support.connect.debezium.cases import Case

ORDERS = "CREATE TABLE orders (id int PRIMARY KEY, item varchar(20)); INSERT INTO orders VALUES (1, 'tea'), (2, 'jam')"
_NUMBERS = {
    "boolean": "1",
    "tinyint": "-128",
    "tinyint unsigned": "255",
    "smallint": "-32768",
    "smallint unsigned": "65535",
    "mediumint": "-8388608",
    "mediumint unsigned": "16777215",
    "int": "-2147483648",
    "int unsigned": "4294967295",
    "bigint": "-9223372036854775808",
    "bigint unsigned": "9223372036854775807",
    "float": "1.5",
    "double": "0.1",
    "decimal(9,2)": "-1.29",
    "decimal(30,12)": "123456.000000000001",
    "bit(1)": "1",
    "bit(20)": "258",
    "year": "2025",
}
_TEXTS = {
    "char(5)": "'tea'",
    "varchar(300)": "'ß☃'",
    "varchar(9) character set latin1": "'é€'",
    "enum('glad','sad')": "'sad'",
    "set('a','b','c')": "'a,c'",
}
_BYTES = {"binary(4)": "'ab'", "varbinary(9)": "'ab'"}
_LARGE = {
    "text": "'😀'",
    "blob": "x'00ff'",
    "json": """'{"a": [1, 2.5, null, "é"], "b": true}'""",
    "point": "ST_GeomFromText('POINT(1 2)')",
    "geometry": "ST_GeomFromText('LINESTRING(0 0, 1 1)', 3857)",
    "polygon": "ST_GeomFromText('POLYGON((0 0, 1 1, 1 0, 0 0))')",
}
_TIMES = {
    "date": "'2024-02-29'",
    "time": "'10:20:30'",
    "time(6)": "'23:59:59.000001'",
    "datetime": "'2025-01-13 10:20:30'",
    "datetime(3)": "'1969-12-31 23:59:59.999'",
    "datetime(6)": "'2025-01-13 10:20:30.000001'",
    "timestamp": "'2025-01-13 10:20:30'",
    "timestamp(6)": "'2025-01-13 10:20:30.120000'",
}


def _typed(values, settings=None, declaration="{} NULL"):
    """The same row in the snapshot and in the binlog."""
    columns = ", ".join(f"c{n} {declaration.format(*each)}" for n, each in enumerate(values.items()))
    row = ", ".join(values.values())
    before = f"CREATE TABLE t (id int PRIMARY KEY, {columns}); INSERT INTO t VALUES (1, {row})"
    return Case(before, [f"INSERT INTO t VALUES (2, {row})", "INSERT INTO t (id) VALUES (3)"], settings or {})


CASES = {
    "types": _typed(_NUMBERS | _TEXTS | _BYTES | _LARGE | _TIMES),
    "defaults": _typed(_NUMBERS | _TEXTS | _TIMES, declaration="{} NOT NULL DEFAULT {}"),
    "other_forms": _typed(
        _NUMBERS | _BYTES | _TIMES,
        {
            "decimal.handling.mode": "string",
            "binary.handling.mode": "hex",
            "time.precision.mode": "connect",
            "bigint.unsigned.handling.mode": "precise",
        },
    ),
    "operations": Case(
        f"""{ORDERS}; CREATE TABLE plain (a int, at datetime DEFAULT now(), b timestamp(3) NOT NULL DEFAULT now(3));
        CREATE TABLE uniq (a int NOT NULL AUTO_INCREMENT UNIQUE, b int AS (2) VIRTUAL)""",
        [
            "INSERT INTO orders VALUES (3, 'egg'), (4, NULL)",
            "UPDATE orders SET item = 'ham' WHERE id < 3",
            "UPDATE orders SET id = 9 WHERE id = 1",
            "DELETE FROM orders WHERE id = 2",
            "INSERT INTO plain VALUES (1, '2025-01-13', '2025-01-13'); UPDATE plain SET a = 2; DELETE FROM plain",
            "INSERT INTO uniq (a) VALUES (1)",
            "TRUNCATE orders",
        ],
        {"skipped.operations": "none"},
    ),
    "transactions": Case(
        ORDERS,
        ["BEGIN; INSERT INTO orders VALUES (3, 'egg'); DELETE FROM orders WHERE id = 1; COMMIT"],
        {"provide.transaction.metadata": "true", "column.mask.with.3.chars": ".*item"},
    ),
    "schema_changes": Case(
        ORDERS,
        [
            "ALTER TABLE orders ADD n int DEFAULT 7 AFTER id; INSERT INTO orders VALUES (3, 1, 'egg')",
            "ALTER TABLE orders DROP item, MODIFY n bigint; INSERT INTO orders VALUES (4, 1)",
            "RENAME TABLE orders TO sales; INSERT INTO sales VALUES (5, 1)",
            "CREATE TABLE later (id int PRIMARY KEY); INSERT INTO later VALUES (1)",
            "DROP TABLE later",
        ],
        {"include.schema.changes": "true"},
    ),
}
