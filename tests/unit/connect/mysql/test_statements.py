"""What a logged statement does to which tables."""

import pytest

from barnabas.connect.connectors.mysql.statements import Effect, effects, in_default_mode, without_defaults

T, U = ("db", "t"), ("db", "u")


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ('/* DROP TABLE u */ -- x\ntruncate `a``b` . "t"', [Effect("TRUNCATE", ("a`b", "t"))]),
        ("SET STATEMENT a=1 FOR TRUNCATE TABLE 2024_é", [Effect("TRUNCATE", ("db", "2024_é"))]),
        ("/*!40000 ALTER TABLE t DISABLE KEYS */", [Effect("ALTER", T)]),
        ("DROP TABLE IF EXISTS t, db.u", [Effect("DROP", T, True), Effect("DROP", U, True)]),
        ("DROP /*!40005 TEMPORARY */ TABLE t", []),
        ("DROP SCHEMA x", [Effect("DROP", ("x", ""), True)]),
        ("CREATE OR REPLACE TABLE t (a int)", [Effect("CREATE", T, True)]),
        ("CREATE TABLE t (`select` int COMMENT ' SELECT ')", [Effect("CREATE", T)]),
        ("CREATE UNIQUE INDEX i ON t (a)", [Effect("ALTER", T)]),
        ("ALTER TABLE t RENAME TO u", [Effect("ALTER", U, True, T)]),
        ("ALTER TABLE t RENAME COLUMN a TO b", [Effect("ALTER", T, changes_values=True, renamed={"a": "b"})]),
        ("ALTER TABLE t DROP PARTITION p", [Effect("ALTER", T, True)]),
        ("ALTER TABLE t EXCHANGE PARTITION p WITH TABLE u", [Effect("ALTER", U, True), Effect("ALTER", T, True)]),
        ("CREATE TABLE t SELECT 1", [Effect("WRITE", T)]),
        ("INSERT IGNORE INTO t SELECT * FROM u", [Effect("WRITE", T)]),
        ("UPDATE t, u SET a = 1", [Effect("WRITE", None)]),
        ("SELECT f()", [Effect("WRITE", None)]),
        ("ANALYZE TABLE t", []),
        ("SET PASSWORD FOR x = 'y'", []),
        ("CREATE DEFINER=x TRIGGER g AFTER INSERT ON t FOR EACH ROW DELETE FROM u", []),
    ],
)
def test_effects(statement, expected):
    assert effects(statement, "db") == expected


@pytest.mark.parametrize(
    ("clauses", "added"),
    [
        ("ADD A decimal(4,2) DEFAULT -1.5 NOT NULL, ADD KEY (a), ADD COLUMN b int", {"a": "'-1.5", "b": None}),
        ("ADD (a text DEFAULT 'it''s', b bool DEFAULT true)", {"a": "'it's", "b": "'1"}),
        ("ADD a text DEFAULT 'x' 'y', ADD b float DEFAULT 1.5e3, ADD c int AS (1)", dict.fromkeys("abc", "()")),
        ("ADD a int NOT NULL, ADD b char NOT NULL, ADD c date NOT NULL", {"a": "'0", "b": "'", "c": "()"}),
        (
            "ADD a int NOT NULL AUTO_INCREMENT UNIQUE, ADD b serial, ADD c char(3) DEFAULT 007",
            dict.fromkeys("abc", "()"),
        ),
        ("ADD a float(4,1) DEFAULT 1.26", {"a": "()"}),
    ],
)
def test_only_a_plain_constant_tells_what_older_rows_have(clauses, added):
    assert effects(f"ALTER TABLE t {clauses}", "db")[0].added == added


def test_a_number_fills_bits():
    assert effects("ALTER TABLE t ADD c bit(16) DEFAULT 258", "db")[0].added == {"c": "'b'100000010'"}


@pytest.mark.parametrize(
    "ddl",
    [
        "CREATE TABLE t (`a` char(3)< DEFAULT 'x,'')'> NOT NULL, shown decimal(4, 2) DEFAULT 1) DEFAULT CHARSET=utf8",
        "CREATE TABLE t (a int DEFAULT NULL, modify enum('a', 'b')< default _utf8'a' 'b'> /*!80023 INVISIBLE */)",
        "CREATE TABLE modify (a text< DEFAULT (concat('x', DEFAULT(b), NULL))>) ENGINE=InnoDB DEFAULT CHARSET=utf8",
        "ALTER TABLE db.t WAIT 1 ADD COLUMN IF NOT EXISTS a float< DEFAULT -1.5e-3> AFTER shown, DEFAULT CHARSET utf8",
        "ALTER TABLE t ADD shown int DEFAULT 1, ADD (a date< DEFAULT DATE '2020-01-01'>, b blob< DEFAULT x'00'>)",
        'ALTER TABLE t CHANGE shown a text< DEFAULT "x">, CHANGE b shown int< DEFAULT 1>, MODIFY c int< DEFAULT 2>;',
        "CREATE TABLE t (shown int, --\n a int /*M!100301 COMPRESSED*/< DEFAULT 7>, b int /*!50000< DEFAULT 7> */)",
        "CREATE TABLE t (a int SERIAL DEFAULT VALUE CHECK (a != DEFAULT(a)), b text COLLATE DEFAULT< DEFAULT 'x'>)",
        "CREATE TABLE t (a int) PARTITION BY LIST (a) (PARTITION p DEFAULT ENGINE = InnoDB)",
        "ALTER TABLE shown ADD shown.a int< DEFAULT CASE WHEN b IS NULL THEN 7 END> REMOVE PARTITIONING",
        "ALTER TABLE t ALTER a DROP DEFAULT, ADD FOREIGN KEY (a) REFERENCES u (a) ON DELETE SET DEFAULT",
    ],
)
def test_only_the_defaults_of_hidden_columns_are_left_out(ddl):
    parts = ddl.replace(">", "<").split("<")
    assert without_defaults("".join(parts), "shown".__ne__) == "".join(parts[::2])


def test_a_new_hidden_default_becomes_none():
    assert without_defaults("ALTER TABLE t ALTER a SET DEFAULT 1", "a".__eq__) == "ALTER TABLE t ALTER a DROP DEFAULT"


@pytest.mark.parametrize(
    "comment", ["/* it's\n */", "-- it's\n", "# it's\n", "/*!50000 */", "ADD CHECK (2*/* it's */3),"]
)
def test_a_quote_in_a_comment_begins_no_string(comment):
    ddl = in_default_mode(
        rf"ALTER TABLE t {comment} ADD shown text DEFAULT 'C:\', ADD a text DEFAULT 'secret'", has_escapes=False
    )
    assert without_defaults(ddl, "a".__eq__).endswith(r"'C:\\', ADD a text")


@pytest.mark.parametrize("has_escapes", [True, False])
def test_a_name_in_ansi_quotes_has_no_escapes(has_escapes):
    ddl = in_default_mode(r'ALTER TABLE "t" ADD "a\" int DEFAULT 7', has_escapes=has_escapes, has_ansi_quotes=True)
    assert without_defaults(ddl, "a\\".__eq__) == r'ALTER TABLE "t" ADD `a\` int'
