"""Statements parse to the right trees, print back, and are refused with a place and a reason."""

import re
from importlib.resources import files

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.sql.errors import Position, SqlError
from barnabas.sql.language import expressions as e
from barnabas.sql.language import statements as s
from barnabas.sql.language.keywords import KEYWORDS, RESERVED
from barnabas.sql.language.parser import Limits, parse, parse_expression, parse_type, substitute
from barnabas.sql.language.printing import quote, to_sql
from barnabas.sql.language.scripts import Piece, is_complete, split

A, B, C = map(e.ColumnReference, "ABC")

PRINTED = """
CREATE OR REPLACE STREAM TRIPS (ID BIGINT KEY, FARE DECIMAL(6, 2), `to` STRUCT<LAT DOUBLE>) WITH (PARTITIONS=2);
CREATE SOURCE TABLE IF NOT EXISTS CABS (ID INT PRIMARY KEY, T BYTES HEADER('t'), H ARRAY<H> HEADERS) WITH (X=TRUE);
CREATE STREAM CABS WITH (KAFKA_TOPIC='it''s', N=-1, R=0.5, NOTHING=NULL);
CREATE TABLE T WITH (FORMAT='AVRO') AS SELECT A, COUNT(*) AS N FROM S GROUP BY A, B + 1 HAVING N > 2 EMIT FINAL;
INSERT INTO S WITH (QUERY_ID='q') SELECT *, S.*, A->B->* FROM trips AS S WHERE A PARTITION BY NULL;
INSERT INTO S (A, B) VALUES (ARRAY[1, -2], MAP('k' := STRUCT(F := 1.50)));
SELECT A FROM L LEFT JOIN R WITHIN (1 HOURS, 90 SECONDS) GRACE PERIOD 0 SECONDS ON A = B FULL OUTER JOIN T ON C;
SELECT A FROM L RIGHT JOIN R WITHIN 2 DAYS ON A INNER JOIN T AS U ON B EMIT CHANGES LIMIT 3;
SELECT A FROM S WINDOW HOPPING (SIZE 1 HOURS, ADVANCE BY 5 MINUTES, RETENTION 7 DAYS, GRACE PERIOD 1 MILLISECONDS);
SELECT A FROM S WINDOW TUMBLING (SIZE 1 HOURS, GRACE PERIOD 1 DAYS);
SELECT A FROM S WINDOW SESSION (1 HOURS, RETENTION 1 DAYS);
SELECT CASE A WHEN 1 THEN 1.0E0 ELSE CAST(B AS MAP<STRING, INT>) END, A NOT LIKE 'x' ESCAPE '!' FROM S;
SELECT EXTRACT(DAY FROM A - INTERVAL '2 HOURS'), COUNT(DISTINCT A) FILTER (WHERE B) FROM S;
SELECT DISTINCT A FROM (SELECT A FROM S EMIT FINAL) INNER JOIN (SELECT B FROM T) AS U ON A;
ALTER TABLE T ADD COLUMN A INT, ADD COLUMN `COLUMN` STRUCT<>;
DROP STREAM IF EXISTS S DELETE TOPIC;
CREATE TYPE IF NOT EXISTS PLACE AS ARRAY<ARRAY<DOUBLE>>;
DROP TYPE IF EXISTS PLACE;
TERMINATE ALL; PAUSE CSAS_S_1; RESUME `ALL`; ALTER QUERY CSAS_S_1 OWNER TO 'User:o''hara';
ALTER QUERY CSAS_S_1 WITH (SKIP_RECORD='orders:0:17');
SHOW ALL TOPICS EXTENDED; SHOW QUERIES EXTENDED; SHOW TYPES; SHOW SINK CONNECTORS; SHOW CONNECTOR PLUGINS;
DESCRIBE S EXTENDED; DESCRIBE TABLES; DESCRIBE FUNCTION ABS; DESCRIBE CONNECTOR `a-b`; DESCRIBE FUNCTION;
EXPLAIN CTAS_T_3; EXPLAIN SELECT A FROM S;
PRINT 'cab-trips' FROM BEGINNING INTERVAL 2 LIMIT 5;
CREATE SOURCE CONNECTOR IF NOT EXISTS C WITH ('tasks.max'=1, 'topics'='a'); DROP CONNECTOR IF EXISTS C;
SET 'a'='b'; UNSET 'a'; ALTER SYSTEM 'a'='b'; DEFINE city='Oslo'; UNDEFINE city;
ASSERT NOT EXISTS TOPIC 't' WITH (REPLICAS=1) TIMEOUT 5 SECONDS; ASSERT SCHEMA SUBJECT 't-value' ID 4;
RUN SCRIPT 'a.sql'; SPOOL 'out.txt'; SPOOL OFF;
"""


def refusal(text, **options):
    with pytest.raises(SqlError) as raised:
        parse(text, **options)
    return str(raised.value)


@pytest.mark.parametrize("text", [piece.text for piece in split(PRINTED)])
def test_a_statement_prints_as_it_was_written_and_can_be_stored(text):
    statement = parse(text)
    assert to_sql(statement) == text
    assert msgspec.json.decode(msgspec.json.encode(statement), type=s.Statement) == statement


def test_the_examples_have_every_kind_of_statement():
    assert {type(parse(piece)) for piece in split(PRINTED)} == set(s.Statement.__args__)


def test_the_keywords_are_those_of_the_grammar():
    grammar = files("barnabas.sql.language").joinpath("grammar.lark").read_text()
    words = re.findall(r"[A-Z]+", grammar[grammar.index("%declare ALL") :])
    assert set(words) == KEYWORDS


def test_the_parts_of_a_query():
    text = "select a b from `Trips` t join cabs within 2 minute on a window w tumbling (size 1 day) group by (a, c)"
    assert parse(text) == s.Query(
        (s.SelectColumn(A, "B"),),
        s.Relation("Trips", "T", "Trips"),
        (s.Join("INNER", s.Relation("CABS", None, "cabs"), A, s.Within(120_000, 120_000)),),
        s.Window("TUMBLING", 86_400_000),
        group_by=(A, C),
    )


@pytest.mark.parametrize(
    ("text", "meaning"),
    [
        ("a - b - c", "(a - b) - c"),
        ("a + b % c", "a + (b % c)"),
        ("-a->b[1] * c", "(-((a->b)[1])) * c"),
        ("a OR NOT b = c AND a", "a OR ((NOT (b = c)) AND a)"),
        ("a BETWEEN b AND c AND a", "(a BETWEEN b AND c) AND a"),
        ("a || b + c", "a || (b + c)"),
        ("a != b", "a <> b"),
        ("-a::INT * b->c::DECIMAL(4, 2)", "(-CAST(a AS INT)) * CAST(b->c AS DECIMAL(4, 2))"),
        ("a + INTERVAL 2 hours - interval '1' Day < b", "((a + INTERVAL '2 HOURS') - INTERVAL '1 DAY') < b"),
        ("a NOT ILIKE 'Tea%'", "LCASE(a) NOT LIKE 'tea%'"),
        ("date '2024-02-29'", "CAST('2024-02-29' AS DATE)"),
        ('"A" /* one */ + -- two\n`B`', "a + b"),
    ],
)
def test_binding(text, meaning):
    assert parse_expression(text) == parse_expression(meaning)


@pytest.mark.parametrize(
    ("text", "tree"),
    [
        ("-9223372036854775808", e.IntegerLiteral(-(2**63))),
        ("0" * 5000 + "7", e.IntegerLiteral(7)),
        ("1.", e.DecimalLiteral("1.")),
        ("-.50", e.DecimalLiteral("-.50")),
        ("25e-1", e.DoubleLiteral(2.5)),
        ("'''a'';--'", e.StringLiteral("'a';--")),
        ("`a``b`", e.ColumnReference("a`b")),
        ("2nd", e.ColumnReference("2ND")),
        ("a->end", e.FieldAccess(A, "END")),
        ("dateadd(day, days)", e.Call("DATEADD", (e.IntervalUnit("DAYS"), e.ColumnReference("DAYS")))),
        ("f((a), (a) => a + b)", e.Call("F", (A, e.Lambda(("A",), e.Arithmetic("+", e.LambdaVariable("A"), B))))),
    ],
    ids=lambda each: str(each)[:20],
)
def test_the_tree_of_an_expression(text, tree):
    assert parse_expression(text) == tree


def test_the_type_that_describe_shows_can_be_pasted():
    assert parse_type("VARCHAR(STRING)") == e.NamedType("VARCHAR")


@pytest.mark.parametrize("word", sorted(KEYWORDS - RESERVED))
def test_a_keyword_that_is_not_reserved_is_a_name(word):
    assert parse(f"CREATE STREAM {word} ({word} INT KEY)").columns[0].name == word
    query = parse(f"SELECT {word} + 1 AS {word} FROM {word} WHERE {word} = 1")
    assert (query.select[0].alias, query.source.name, query.where.left.name) == (word, word, word)


@pytest.mark.parametrize(
    "word", ["interval", "filter", "extract", "ilike", "date", "timestamp", "day", "over", "union"]
)
@pytest.mark.parametrize(
    "text",
    [
        "SELECT a {0}, f(a) {0}, f(*) {0}, a + {0} {0}, a - {0}, 1 {0} FROM {0} {0} JOIN t {0} ON {0}.{0} = a->{0}",
        "SELECT {0}({0}), {0}(a, {0} => {0} + 1), a + {0}(1), {0}() FROM s WHERE NOT {0} AND {0} LIKE {0}",
        "SELECT f(a) {0} FROM s WINDOW {0} TUMBLING (SIZE 1 DAY) GROUP BY a + {0} HAVING {0} IN (1) EMIT CHANGES",
        "INSERT INTO {0} ({0}) VALUES (CAST({0} AS {0}))",
        "PRINT {0} INTERVAL 2 LIMIT 1",
    ],
)
def test_a_word_of_standard_sql_is_still_a_name(text, word):
    assert parse(text.format(word.upper())) == parse(text.format(f"`{word.upper()}`"))


def test_a_name_from_with_is_known_to_the_later_queries_and_hides_a_source():
    written = "WITH s AS (SELECT a FROM s JOIN t ON a), t AS (WITH u AS (SELECT b FROM s) SELECT c FROM u) "
    meant = "(SELECT c FROM (SELECT b FROM (SELECT a FROM s JOIN t ON a) s) u)"
    assert parse(f"INSERT INTO x {written} SELECT d FROM t y") == parse(f"INSERT INTO x SELECT d FROM {meant} y")


def test_an_alias_may_follow_an_interval():
    first, second = parse("SELECT a + INTERVAL '1' DAY day, a + INTERVAL '1 day' day FROM s").select
    assert first == second
    assert first.alias == "DAY"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("SELCT a FROM s", r"line 1, column 1: Expected ALTER, .*, but found SELCT\. Did you mean SELECT\?"),
        ("SELECT a\n  FROM s\n  WHERE;", r"line 3, column 8: Expected an expression, but found ';'\."),
        ("SELECT a FORM s", r"line 1, column 15: Expected FROM or ',', but found s\. Did you mean FROM for FORM\?"),
        ("SELECT a FROM s EMIT CHANGE", r".*column 22: Expected CHANGES or FINAL, .* Did you mean CHANGES\?"),
        ("SELECT a FROM", r".*column 14: Expected a name or '\(', but the statement ends\."),
        ("CREATE STREAM s (end INT)", r".*column 18: .* If END is meant as a name, put it in backticks\."),
        ("SELECT INTERVAL '1' DAY FROM s", r".*An INTERVAL can only follow \+ or -, .*"),
        ("SELECT a ILIKE 'b' ESCAPE 'x' FROM s", r".*The ESCAPE of ILIKE cannot be a letter\."),
        ("SELECT a FROM s WINDOW SESSION (1 MINUTS)", r".*column 35: .* Did you mean MINUTES\?"),
        ("SELECT a FROM s WINDOW SESSION (999999999999 DAYS)", r".*this duration does not fit into a BIGINT\."),
        ("SELECT 'a FROM s", r".*column 8: This string has no end\."),
        ("SELECT a /* FROM s", r".*column 10: This comment has no end\."),
        ("SELECT a ? FROM s", r".*column 10: The character '\?' may stand only in quotes\."),
        ("SELECT 9223372036854775808 FROM s", r".*does not fit into a BIGINT\."),
        ("SELECT 1e309 FROM s", r".*does not fit into a DOUBLE\."),
        ("SELECT `` FROM s", r".*A name cannot be empty\."),
        ("SELECT f((x, x) => x) FROM s", r".*Two parameters of this lambda have the same name\."),
        ("CREATE STREAM s WITH (a=1, A=2)", r".*column 28: The property A is set twice\."),
        ("CREATE SOURCE TABLE t AS SELECT a FROM s", r".*cannot have AS SELECT\."),
        ("CREATE SINK CONNECTOR c WITH ('password' 'secret')", r".*Expected '=', but found a string\."),
        ("SHOW STREAMS; SHOW TABLES", r".*column 15: Expected the end, but found SHOW\."),
        ("ASSERT SCHEMA", r".*needs a SUBJECT, an ID, or both\."),
    ],
)
def test_a_refusal_says_where_and_why(text, message):
    assert re.fullmatch(message, refusal(text))


@pytest.mark.parametrize("deep", ["(" * 2000 + "a" + ")" * 2000, "a" + " + a" * 2000, "NOT " * 2000 + "a"], ids=len)
def test_a_deep_statement_is_refused(deep):
    assert "nested more than 100 levels" in refusal(f"SELECT {deep} FROM s")


def test_a_long_statement_is_refused():
    assert "has 12 characters, and the limit is 11" in refusal("SHOW STREAMS", limits=Limits(characters=11))
    assert "too long" in refusal("PRINT '${a}${a}'", variables={"a": "x" * 30}, limits=Limits(characters=60))


def test_a_condition_may_have_hundreds_of_terms():
    tree = parse_expression(" OR ".join(f"a = {number}" for number in range(500)))
    assert [node.value for node in e.walk(tree) if isinstance(node, e.IntegerLiteral)] == list(range(500))
    assert parse_expression(to_sql(tree)) == tree


def test_a_script_splits_at_semicolons_outside_quotes_and_comments():
    script = "-- a;\nPRINT 'a;b';; /* ; */ SHOW\n  nothing -- the end"
    assert split(script) == [Piece("PRINT 'a;b';", 2, 1), Piece("SHOW\n  nothing", 2, 23)]
    assert refusal(split(script)[1]).startswith("line 3, column 3:")
    assert parse(split(script)[0]).position == Position(2, 1)


@pytest.mark.parametrize(
    ("text", "complete"), [("", True), ("a; -- b", True), ("a; b", False), ("a ';", False), ("a; /* ;", False)]
)
def test_whether_a_shell_must_wait_for_more(text, complete):
    assert is_complete(text) == complete


def test_variables():
    values = {"Env": "live", "name_live": "trips", "n": "-3", "text": "it's", "quoted": "'a b'"}
    text = "SELECT 1-${n}, '${TEXT} $${env} ${other}', ${quoted} FROM ${name_${env}}_2"
    replaced = "SELECT 1- -3, 'it''s ${env} ${other}', 'a b' FROM trips_2"
    assert substitute(text, values) == replaced
    assert parse(text, values) == parse(replaced)


@pytest.mark.parametrize("variables", [{}, {"other": "1"}])
def test_two_dollars_escape_only_a_variable_or_a_connectors_placeholder(variables):
    text = "INSERT INTO notes VALUES ('${name} owes $${amount}, $$${x} or $${')"
    assert substitute(text, variables) == text
    assert substitute("CREATE SINK CONNECTOR c WITH (t = '$${topic}')", variables).endswith("'${topic}')")


@pytest.mark.parametrize("value", ["s; DROP STREAM s", "s WHERE a", "select", "", "'open"])
def test_a_variable_cannot_change_the_shape_of_a_statement(value):
    assert "must be one name or one constant" in refusal("SELECT a FROM ${x}", variables={"x": value})


def test_an_unknown_variable():
    assert "citty is not defined. Did you mean CITY?" in refusal("DESCRIBE ${citty}", variables={"city": "x"})


NAMES = st.sampled_from(sorted(KEYWORDS)) | st.text(min_size=1, max_size=3)
LEAVES = (
    st.builds(e.ColumnReference, NAMES, st.none() | NAMES)
    | st.builds(e.IntegerLiteral, st.integers(-5, 5))
    | st.builds(e.DoubleLiteral, st.floats(allow_nan=False, allow_infinity=False))
    | st.builds(e.StringLiteral, st.text(max_size=3))
)


def grown(inner):
    return st.one_of(
        st.builds(e.Arithmetic, st.sampled_from("+-*/%"), inner, inner),
        st.builds(e.Logical, st.sampled_from(["AND", "OR"]), inner, inner),
        st.builds(e.Comparison, st.sampled_from(["<", "=", "IS DISTINCT FROM"]), inner, inner),
        st.builds(e.Between, inner, inner, inner, st.booleans()),
        st.builds(e.Sign, st.just("+"), inner),
        st.builds(e.Not, inner),
        st.builds(e.IsNull, inner),
        st.builds(e.Subscript, inner, inner),
        st.builds(e.FieldAccess, inner, NAMES),
    )


@settings(max_examples=150, deadline=None, derandomize=True)
@given(st.recursive(LEAVES, grown, max_leaves=8))
def test_any_expression_parses_back_from_its_text(tree):
    assert parse_expression(to_sql(tree)) == tree


def test_only_some_names_need_backticks():
    assert [quote(name) for name in ("KEY", "FROM", "key", "A`B", "1A")] == ["KEY", "`FROM`", "`key`", "`A``B`", "`1A`"]
