"""Statements that cannot work are refused with their reason."""

import pytest

from barnabas.sql.errors import SqlError
from tests.support.sql.session import Session

SOURCES = """
CREATE STREAM clicks (visitor VARCHAR KEY, page VARCHAR, ms INT, tags ARRAY<VARCHAR>)
  WITH (kafka_topic='clicks', value_format='JSON');
CREATE STREAM buys (visitor VARCHAR KEY, cents INT) WITH (kafka_topic='buys', value_format='JSON');
CREATE STREAM wide (visitor VARCHAR KEY, cents INT) WITH (kafka_topic='wide', value_format='JSON', partitions=3);
CREATE TABLE people (name VARCHAR PRIMARY KEY, town VARCHAR, age INT) WITH (kafka_topic='people', format='JSON');
CREATE SOURCE TABLE towns (town VARCHAR PRIMARY KEY, land VARCHAR) WITH (kafka_topic='towns', format='JSON');
CREATE STREAM slow AS SELECT visitor, ms FROM clicks WHERE ms > 100;
CREATE TABLE totals AS SELECT page, SUM(ms) AS ms FROM clicks GROUP BY page;
CREATE TABLE hourly AS SELECT page, COUNT(*) AS n FROM clicks WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY page;
CREATE STREAM hops (page VARCHAR KEY, n INT)
  WITH (kafka_topic='hops', format='JSON', window_type='HOPPING', window_size='1 HOUR');
"""
OVER = "WITH (kafka_topic='x', format='JSON'"
STREAM, TABLE = "CREATE STREAM x AS SELECT", "CREATE TABLE x AS SELECT"
DOUBLING = [f", a{n + 1} AS (SELECT * FROM a{n} JOIN a{n} b ON 1 = 1)" for n in range(99)]
REFUSALS = {
    f"CREATE STREAM clicks (a INT) {OVER})": "The stream CLICKS already exists",
    f"CREATE STREAM x (a INT, a INT) {OVER})": "Two columns have the name A",
    f"CREATE STREAM x (rowtime INT) {OVER})": "ROWTIME is a reserved name",
    f"CREATE STREAM x (a INT PRIMARY KEY) {OVER})": "write KEY after A",
    f"CREATE TABLE x (a INT) {OVER})": "needs a PRIMARY KEY",
    f"CREATE STREAM x {OVER})": "needs columns",
    f"CREATE STREAM x (a BYTES HEADER('h'), b BYTES HEADER('h')) {OVER})": "another column already reads",
    f"CREATE STREAM x (a VARCHAR HEADERS) {OVER})": "must be ARRAY",
    f"CREATE STREAM x (a INT) {OVER}, partition=1)": "Did you mean PARTITIONS?",
    f"CREATE STREAM x (a INT) {OVER}, partitions=0)": "PARTITIONS must be a whole number",
    f"CREATE STREAM x (a INT) {OVER}, timestamp='a')": "A is INTEGER and has no format",
    f"CREATE STREAM x (a INT) {OVER}, timestamp_format='yyyy')": "needs the property TIMESTAMP",
    f"CREATE STREAM x (a INT KEY) {OVER}, window_type='hopping')": "need a WINDOW_SIZE",
    f"CREATE TABLE x (a INT PRIMARY KEY) {OVER}, retention_ms=5)": "RETENTION_MS needs a stream",
    "CREATE STREAM x (a INT) WITH (kafka_topic='wide', format='JSON', partitions=2)": "PARTITIONS is 3, not 2",
    "CREATE STREAM x WITH (kafka_topic='x', value_format='AVRO')": "no subject x-value",
    f"{STREAM} * FROM clacks": "Did you mean CLICKS?",
    f"{STREAM} visitor, pages FROM clicks": "Did you mean PAGE?",
    f"{STREAM} page FROM clicks": "must include the key column VISITOR",
    f"{STREAM} visitor FROM clicks": "not part of the key",
    f"{STREAM} visitor, visitor AS again, ms FROM clicks": "use AS_VALUE",
    f"{STREAM} visitor, ROWTIME FROM clicks": "Rename the column",
    f"{STREAM} visitor, NULL AS nothing FROM clicks": "CAST(NULL AS type)",
    f"{STREAM} * FROM clicks WHERE ms": "WHERE needs a BOOLEAN",
    f"{STREAM} * FROM clicks WHERE COUNT(*) > 1": "WHERE cannot use the aggregate function COUNT",
    f"{STREAM} * FROM clicks WHERE ROWTIME > 'noon'": "is not a time",
    f"{STREAM} * FROM clicks LIMIT 1": "no LIMIT",
    f"{STREAM} * FROM people": "write CREATE TABLE",
    f"{STREAM} * FROM clicks PARTITION BY page, page": "twice",
    f"{STREAM} visitor, EXPLODE(ARRAY[EXPLODE(tags)]) FROM clicks": "cannot be inside EXPLODE",
    "CREATE STREAM x WITH (kafka_topic='clicks') AS SELECT * FROM clicks": "cannot write there",
    f"{TABLE} * FROM people PARTITION BY town": "PARTITION BY needs a stream",
    f"{STREAM} visitor, TRANSFORM(tags, page => page) FROM clicks": "PAGE is a column",
    f"{STREAM} visitor, ms AS `rowtime` FROM clicks": "cannot be an alias",
    f"{STREAM} EXPLODE(tags), ms FROM clicks PARTITION BY EXPLODE(tags)": "cannot use the table function",
    f"{TABLE} page, COUNT(EXPLODE(tags)) FROM clicks GROUP BY page": "both aggregate and call a table function",
    f"{TABLE} page, COUNT(*) FROM hops WINDOW SESSION (1 DAY) WHERE WINDOWEND > 0 GROUP BY page": "and HAVING",
    f"{STREAM} * FROM hops PARTITION BY n": "keys that have windows",
    "CREATE STREAM x WITH (format='JSON') AS SELECT * FROM clicks PARTITION BY NULL": "can only be 'NONE'",
    f"{TABLE} * FROM hourly": "cannot read the windowed table",
    f"{TABLE} COUNT(*) FROM clicks PARTITION BY page": "needs GROUP BY",
    f"{TABLE} COUNT(DISTINCT ms) FROM clicks WINDOW SESSION (1 DAY)": "does not work in sessions",
    f"{TABLE} COUNT(DISTINCT MAP(page := ms)) FROM clicks": "cannot compare maps",
    f"{TABLE} COUNT(*) FILTER (WHERE ms) FROM clicks": "FILTER needs a BOOLEAN",
    f"{TABLE} COUNT(*) FILTER (WHERE MAX(ms) > 1) FROM clicks": "cannot be inside COUNT",
    f"{TABLE} DISTINCT COUNT(*) FROM clicks GROUP BY page": "into a subquery",
    f"{STREAM} DISTINCT page FROM clicks WINDOW SESSION (1 DAY)": "only a TUMBLING window",
    f"{STREAM} visitor, LEN(DISTINCT page) FROM clicks": "need an aggregate function",
    f"{STREAM} visitor, ROWTIME + INTERVAL '1.5' HOUR FROM clicks": "whole numbers with units",
    f"{STREAM} visitor, EXTRACT(age FROM ROWTIME) FROM clicks": "AGE is none of YEAR",
    f"{STREAM} visitor, DATE_FORMAT(NOW(), '%Y') FROM clicks": "one of Java's",
    f"{TABLE} page, ms, COUNT(*) FROM clicks GROUP BY page": "MS, which is neither in GROUP BY",
    f"{TABLE} page, COUNT(*) FROM clicks GROUP BY 1": "A number in GROUP BY is a constant",
    f"{STREAM} * FROM clicks WHERE ROWTIME > NOW()": "FROM_UNIXTIME turns milliseconds",
    f"{STREAM} visitor, CURRENT_TIMESTAMP FROM clicks": "write NOW().",
    f"{STREAM} * FROM clicks WHERE current_date > '2024-03-09'": "write NOW()::DATE.",
    f"{TABLE} page, LEN(page) FROM clicks GROUP BY page": "needs an aggregate function",
    f"{TABLE} COUNT(*) FROM clicks GROUP BY page": "must include PAGE",
    f"{TABLE} town, MAX(age) FROM people GROUP BY town": "cannot aggregate a table",
    f"{TABLE} page, COUNT(*) FROM clicks GROUP BY page EMIT FINAL": "needs a WINDOW",
    f"{TABLE} page, MAX(WINDOWEND) FROM clicks WINDOW SESSION (1 DAY) GROUP BY page": "cannot be inside",
    f"{TABLE} page, COUNT(*) FROM clicks WINDOW TUMBLING (SIZE 0 DAYS) GROUP BY page": "SIZE must be",
    f"{TABLE} page, COUNT(*) FROM clicks WINDOW TUMBLING (SIZE 2 DAYS, RETENTION 1 DAY) GROUP BY page": "RETENTION",
    f"{STREAM} * FROM clicks c JOIN buys b ON c.visitor = b.visitor": "needs WITHIN",
    f"{STREAM} * FROM clicks JOIN buys WITHIN 1 DAY ON visitor = visitor": "CLICKS.VISITOR or BUYS.VISITOR",
    f"{STREAM} * FROM clicks JOIN buys WITHIN 1 DAY ON page = cents": "PAGE is STRING and BUYS.CENTS is INTEGER",
    f"{STREAM} * FROM clicks JOIN wide WITHIN 1 DAY ON ms = cents": "CLICKS has 1 and WIDE has 3",
    f"{STREAM} * FROM clicks a JOIN clicks b WITHIN 1 DAY ON a.ms = b.ms": "only once",
    f"{STREAM} * FROM clicks JOIN people ON visitor > name": "one comparison with =",
    f"{STREAM} * FROM clicks JOIN people ON ms = age": "whole primary key",
    f"{STREAM} * FROM clicks RIGHT JOIN people ON visitor = name": "only with INNER JOIN or LEFT JOIN",
    f"{STREAM} * FROM people JOIN clicks ON visitor = name": "Put the stream first",
    f"{TABLE} * FROM people p FULL JOIN towns t ON p.town = t.town": "is a foreign key",
    "INSERT INTO buys SELECT * FROM slow": "but the stream BUYS has",
    "INSERT INTO buys WITH (query_id='csas_x') SELECT * FROM wide": "cannot begin with CSAS_",
    "INSERT INTO buys VALUES ('ada')": "a value for each of VISITOR, CENTS",
    "INSERT INTO buys VALUES ('ada', 'many')": "The value of CENTS is wrong",
    "INSERT INTO people (age) VALUES (3)": "PRIMARY KEY column NAME",
    "INSERT INTO towns VALUES ('Ulm', 'DE')": "read-only",
    "ALTER STREAM slow ADD COLUMN a INT": "A query defines",
    "ALTER TABLE buys ADD COLUMN a INT": "is a stream, not a table",
    "DROP STREAM clicks": "CSAS_SLOW_5, CTAS_HOURLY_7, CTAS_TOTALS_6",
    "DROP TABLE towns DELETE TOPIC": "read-only",
    "TERMINATE CST_TOWNS_4": "serves a source table",
    "CREATE OR REPLACE STREAM slow AS SELECT visitor, page, ms FROM clicks": "only add columns at the end",
    "CREATE OR REPLACE STREAM slow AS SELECT visitor, cents AS ms FROM buys": "cannot change the sources",
    "CREATE OR REPLACE TABLE totals AS SELECT page, SUM(ms + 1) AS ms FROM clicks GROUP BY page": "how the query",
    "CREATE OR REPLACE TABLE hourly AS SELECT page, COUNT(*) AS n FROM clicks WINDOW TUMBLING (SIZE 1 HOUR, "
    "GRACE PERIOD 7 MINUTES) GROUP BY page": "the grace",
    "SELECT * FROM clicks ORDER BY ms": "There is no ORDER BY",
    "SELECT * FROM clicks WHERE ms > 1 ORDER BY ms": "There is no ORDER BY",
    f"{STREAM} * FROM (SELECT page, ms FROM clicks) c": "the key of C, which it must select",
    f"{STREAM} visitor, ROWTIME AS t FROM (SELECT * FROM clicks)": "only the columns that it selects",
    f"{STREAM} * FROM (SELECT * FROM clicks LIMIT 1)": "A subquery never ends",
    f"{TABLE} * FROM (SELECT * FROM hourly)": "cannot read the windowed table",
    f"{TABLE} SUM(n) FROM (SELECT COUNT(*) AS n FROM clicks WINDOW SESSION (1 DAY))": "end it with EMIT FINAL",
    "CREATE STREAM x WITH (kafka_topic='buys') AS SELECT * FROM (SELECT * FROM buys)": "cannot write there",
    "WITH a AS (SELECT * FROM buys), a AS (SELECT * FROM a) SELECT * FROM a": "the name A twice",
    "WITH a AS (SELECT * FROM buys) SELECT * FROM a JOIN a b WITHIN 1 DAY ON 1 = 1 EMIT CHANGES": "only once",
    f"WITH a0 AS (SELECT * FROM buys){''.join(DOUBLING)} SELECT * FROM a99": "at most 16 subqueries",
    "CREATE OR REPLACE TABLE totals AS SELECT page, SUM(ms) AS ms FROM (SELECT * FROM clicks) GROUP BY page": "last",
    "SELECT * FROM web-clicks": "in backticks",
    "SELECT * FROM 'clicks'": "in backticks",
    f"SELECT {'TRANSFORM(' * 30}tags{', x => STRUCT(a := x, b := x))' * 30} FROM clicks": "fewer than 10000 parts",
    f"SELECT * FROM clicks{' JOIN people ON visitor = name' * 33} EMIT CHANGES": "at most 32 joins",
    "SELECT * FROM people": "No query keeps the rows",
    "SELECT ROWOFFSET FROM totals": "cannot use ROWPARTITION or ROWOFFSET",
    "SELECT page, COUNT(*) FROM clicks GROUP BY page": "Add EMIT CHANGES",
}


@pytest.fixture(scope="module")
def session():
    return Session(SOURCES)


@pytest.mark.parametrize(("statement", "reason"), REFUSALS.items())
def test_a_refusal_gives_its_reason_and_a_place(session, statement, reason):
    with pytest.raises(SqlError) as refusal:
        session.plan(statement + ";")
    assert reason in refusal.value.message
    assert refusal.value.position is not None


QUESTIONS = {
    "SELECT COUNT(*) FROM clicks": "cannot aggregate",
    "SELECT page, COUNT(*) FROM totals": "cannot aggregate",
    "SELECT page FROM clicks GROUP BY ALL": "cannot have GROUP BY",
    "SELECT DISTINCT page FROM totals": "cannot have DISTINCT",
    "SELECT * FROM clicks a JOIN clicks b ON a.ms < b.ms": "cannot have JOIN",
    "SELECT * FROM (SELECT * FROM clicks)": "cannot have a subquery",
    "WITH totals AS (SELECT * FROM people) SELECT * FROM totals": "cannot have a subquery or WITH",
    "SELECT * FROM people": "No query keeps the rows",
    "SELECT * FROM totals ORDER BY ms DESC LIMIT 3": "no ORDER BY",
    "SELECT * FROM totals LIMIT 3 OFFSET 3": "no OFFSET",
    "SELECT * FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY ms) AS n FROM clicks) WHERE n < 3": "no OVER",
    "SELECT ms - LAG(ms) OVER w FROM clicks": "no OVER",
    "SELECT visitor FROM clicks UNION ALL SELECT visitor FROM buys": "no UNION",
    "SELECT visitor FROM clicks WHERE ms > 1 EXCEPT SELECT visitor FROM buys": "no EXCEPT",
    "SELECT * FROM clicks WHERE visitor IN (SELECT visitor FROM buys)": "only after FROM or JOIN",
    "SELECT * FROM clicks WHERE NOT EXISTS (SELECT 1 FROM buys)": "only after FROM or JOIN",
    "SELECT * FROM clicks, buys": "needs JOIN and ON",
    "SELECT * FROM clicks JOIN buys USING (visitor)": "needs JOIN and ON",
    "WITH RECURSIVE a AS (SELECT * FROM a) SELECT * FROM a": "no WITH RECURSIVE",
}


@pytest.mark.parametrize(("question", "reason"), QUESTIONS.items())
def test_only_a_question_that_is_meant_to_end_is_sent_to_barnabas_query(session, question, reason):
    with pytest.raises(SqlError, match=f"{reason}.*`barnabas query`"):
        session.plan(question)
    if reason.startswith("no "):
        for endless in (f"{question} EMIT CHANGES", f"CREATE STREAM x AS {question}"):
            with pytest.raises(SqlError, match=f"{reason}[^`]*$"):
                session.plan(endless)


def test_the_place_is_that_of_the_unknown_column(session):
    with pytest.raises(SqlError, match=r"^line 2, column 9: WHERE names the column AGE"):
        session.plan("SELECT * FROM clicks\n  WHERE age > 1 EMIT CHANGES;")


def test_a_missing_topic_is_created_only_with_partitions():
    session = Session(assumes_topics=False)
    with pytest.raises(SqlError, match="There is no topic x"):
        session.plan(f"CREATE STREAM x (a INT) {OVER});")
    assert session.plan(f"CREATE STREAM x (a INT) {OVER}, partitions=2);").create_topic.partitions == 2


def test_scans_can_be_switched_off():
    session = Session(SOURCES, properties={"ksql.query.pull.table.scan.enabled": "false"})
    assert session.plan("SELECT * FROM totals WHERE page = 'a';").keys == (("a",),)
    with pytest.raises(SqlError, match="would scan"):
        session.plan("SELECT * FROM totals WHERE ms = 1;")
