"""A user reads and writes through SQL only what the ACLs allow that user, although the server may do everything."""

from contextlib import asynccontextmanager

import pytest

from barnabas import testing
from barnabas.client import Acl, Admin
from barnabas.client.errors import AuthenticationFailed
from barnabas.protocol.acls import AclFilter
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.errors import SqlError
from tests.support.sql.engines import ORDERS, TOTALS, Sql, engine_on, take, until

SERVICE = "_barnabas-sql-default_"
OWN_ACLS = [
    Acl("cluster", "kafka-cluster", "User:sql", "describe"),
    *(Acl("topic", SERVICE, "User:sql", it, pattern="prefixed") for it in ("create", "read", "write", "delete")),
    Acl("topic", SERVICE, "User:sql", "describe_configs", pattern="prefixed"),
    *(Acl("group", SERVICE, "User:sql", it, pattern="prefixed") for it in ("read", "delete")),
    Acl("transactional_id", SERVICE, "User:sql", "write", pattern="prefixed"),
    *(Acl("topic", name, "User:sql", "read") for name in ("orders", "open")),
    *(Acl("topic", name, "User:sql", "write") for name in ("TOTALS", "mine")),
]
"""Those that the manual lists."""
ANNAS_ACLS = [
    Acl("topic", "open", "User:anna", "read"),
    Acl("topic", "TOTALS", "User:anna", "describe"),
    *(Acl("topic", "mine", "User:anna", it) for it in ("create", "write", "read")),
    Acl("topic", "unwritable", "User:anna", "create"),
    Acl("topic", "unwritable", "User:anna", "describe"),
]
FORBIDDEN = [
    "CREATE STREAM peek (qty INT) WITH (kafka_topic='orders', value_format='JSON');",
    "CREATE STREAM peek (total INT) WITH (kafka_topic='TOTALS', value_format='JSON');",
    "CREATE SOURCE TABLE peek (k STRING PRIMARY KEY, v INT) WITH (kafka_topic='TOTALS', value_format='JSON');",
    "CREATE STREAM peek WITH (kafka_topic='unwritable') AS SELECT * FROM open;",
    "INSERT INTO open VALUES ('tea', 1);",
    "EXPLAIN CREATE OR REPLACE STREAM orders WITH (kafka_topic='mine') AS SELECT * FROM open;",
    "DROP STREAM open;",
    "ALTER STREAM open ADD COLUMN more INT;",
    "DROP TABLE totals;",
    "CREATE TABLE peek WITH (kafka_topic='mine') AS WITH open AS (SELECT * FROM totals) SELECT * FROM open;",
    "SHOW CONNECTORS;",
]
UNSEEN = [
    "CREATE STREAM peek WITH (kafka_topic='mine') AS SELECT * FROM orders;",
    "INSERT INTO orders SELECT * FROM open;",
    "INSERT INTO orders SELECT product, 'x' AS z FROM open;",
    "ALTER STREAM orders ADD COLUMN qty INT;",
    "DROP STREAM orders;",
    "EXPLAIN SELECT * FROM orders;",
    "EXPLAIN WITH open AS (SELECT * FROM orders) SELECT * FROM open EMIT CHANGES;",
    "CREATE STREAM peek WITH (kafka_topic='mine') AS SELECT nothing FROM (SELECT * FROM (SELECT * FROM orders));",
]
FORBIDDEN_QUERIES = [
    "SELECT * FROM totals WHERE product = 'tea';",
    "SELECT nothing FROM totals;",
    "SELECT * FROM totals EMIT CHANGES;",
    "SELECT * FROM open o JOIN totals t ON o.product = t.product EMIT CHANGES;",
    "SELECT nothing FROM (SELECT * FROM totals) EMIT CHANGES;",
    "SELECT * FROM open o JOIN (SELECT * FROM totals) t ON o.product = t.product EMIT CHANGES;",
    "PRINT 'TOTALS';",
]


async def logs_in(kafka, name):
    try:
        login = kafka.access.barnabas | {"sasl_username": name, "sasl_password": "right"}
        async with Admin(kafka.bootstrap, **login) as admin:
            return bool(await admin.describe_cluster())
    except AuthenticationFailed:
        return False


@asynccontextmanager
async def service(kafka, directory):
    """The sessions of the cluster's super user and of anna."""
    access = kafka.access
    async with Admin(kafka.bootstrap, **access.barnabas) as admin:
        assert not any((await admin.create_acls(OWN_ACLS + ANNAS_ACLS)).values())
        for name in ("sql", "anna"):
            await admin.set_password(name, "right")
        await until(lambda: logs_in(kafka, "anna"))
        own = access.barnabas | {"sasl_username": "sql", "sasl_password": "right"}
        unremembered = {"ksql.authorization.cache.expiry.time.secs": 0}
        async with engine_on(kafka.bootstrap, directory, unremembered, security=own) as sql:
            engine = sql.engine
            users = await engine.log_in(access.username, access.password), await engine.log_in("anna", "right")
            yield admin, *(Sql(engine, user) for user in users)


async def refusal(attempt):
    try:
        await attempt
    except Refused as error:
        return error.status


@pytest.fixture
def kafka():
    with testing.kafka(secure=True, settings={"group.initial.rebalance.delay.ms": 0}) as running:
        yield running


@pytest.mark.costly
async def test_a_user_gets_no_more_than_the_acls_allow(kafka, tmp_path):
    async with service(kafka, tmp_path) as (admin, boss, anna):
        assert await refusal(boss.engine.log_in("anna", "wrong")) == 401
        id = await boss.start(ORDERS + ORDERS.replace("orders", "open") + TOTALS)
        await boss.order(tea=1)
        await boss.until_rows(FORBIDDEN_QUERIES[0], [("tea", 1)])

        assert {text: await refusal(anna.run(text)) for text in FORBIDDEN} == dict.fromkeys(FORBIDDEN, 403)
        assert {text: await refusal(anna.rows(text)) for text in FORBIDDEN_QUERIES} == dict.fromkeys(
            FORBIDDEN_QUERIES, 403
        )
        await anna.run("TERMINATE ALL;")
        assert await refusal(anna.engine.terminate_cluster(anna.session)) == 403
        for text in (f"SELECT * FROM `{SERVICE}_command_topic`;", f"PRINT '{SERVICE}_command_topic';"):
            assert await refusal(boss.rows(text)) == 403
        assert await refusal(boss.rows(f"SELECT * FROM (SELECT * FROM `{SERVICE}_command_topic`) EMIT CHANGES;")) == 403
        assert await refusal(boss.run(FORBIDDEN[0].replace("orders", f"{SERVICE}_command_topic"))) == 403
        assert (await anna.run("DESCRIBE totals;"))["sourceDescription"]["statement"] == ""
        assert await anna.topics() == {"open", "TOTALS"}
        assert [each["name"] for each in (await anna.run("SHOW STREAMS;"))["streams"]] == ["OPEN"]
        assert (await anna.run("SHOW QUERIES;"))["queries"] == []
        assert list(await anna.engine.statuses(anna.session)) == ["stream/`OPEN`/create"]
        for text in (*UNSEEN, "DESCRIBE orders;", f"EXPLAIN {id};"):
            with pytest.raises(SqlError, match="or you may not see it"):
                await anna.run(text)
        for text in ("DROP STREAM ordrs;", "INSERT INTO ordrs VALUES (1);", f"PAUSE {id}0;", f"TERMINATE {id}0;"):
            with pytest.raises(SqlError, match=r"or you may not see it\.$"):
                await anna.run(text)
        async with boss.query("SELECT * FROM orders EMIT CHANGES;") as rows:
            with pytest.raises(SqlError, match="or you may not see it"):
                await anna.run(f"TERMINATE {rows.id};")

        await anna.run("CREATE STREAM view (qty INT) WITH (kafka_topic='open', value_format='JSON'); DROP STREAM view;")
        await anna.run("CREATE TABLE mine WITH (kafka_topic='mine') AS SELECT qty, COUNT(*) FROM open GROUP BY qty;")
        await boss.run("INSERT INTO open VALUES ('tea', 7);")
        assert {each["owner"] for each in (await boss.run("SHOW QUERIES;"))["queries"]} == {None, "anna"}
        await anna.run("PAUSE ALL;")
        assert [
            each["owner"] for each in (await boss.run("SHOW QUERIES;"))["queries"] if "PAUSED" in str(each["state"])
        ] == ["anna"]
        await anna.run("RESUME ALL;")
        by_key = "SELECT * FROM mine WHERE qty = 7;"
        await anna.until_rows(by_key, [(7, 1)])
        assert await refusal(anna.run("DROP TABLE mine DELETE TOPIC;")) == 403
        await admin.delete_acls(AclFilter(principal="User:anna", operation="read"))
        await until(lambda: refusal(anna.rows(by_key)), 403)

        async def has_stopped():
            return "anna lacks the permission READ on the topic open" in str(await boss.run("SHOW QUERIES EXTENDED;"))

        await until(has_stopped)
        await boss.run("TERMINATE ALL;")
        assert (await anna.run("DESCRIBE totals;"))["sourceDescription"]["statement"] == ""
        assert "SELECT" in (await boss.run("DESCRIBE totals;"))["sourceDescription"]["statement"]
        own = f"{SERVICE}_command_topic"
        await until(boss.topics, {"orders", "open", "TOTALS", "mine", own, f"{own}_witness"})


async def test_only_the_owner_and_administrators_change_a_query(kafka, tmp_path):
    async def owners():
        return [each["owner"] for each in (await anna.run("SHOW QUERIES;"))["queries"]]

    async with service(kafka, tmp_path) as (_, boss, anna):
        copy = "STREAM mine WITH (kafka_topic='mine') AS SELECT * FROM open;"
        id = await boss.start(ORDERS.replace("orders", "open") + f"CREATE TYPE money AS INT; CREATE {copy}")
        to_anna = f"ALTER QUERY {id} OWNER TO 'User:anna';"
        changes = (f"PAUSE {id};", f"TERMINATE {id};", f"CREATE OR REPLACE {copy}", "DROP STREAM mine;")
        for text in (*changes, to_anna, "DROP TYPE money;"):
            assert await refusal(anna.run(text)) == 403, text
        await anna.run("CREATE TYPE hers AS INT; DROP TYPE hers; PAUSE ALL; TERMINATE ALL;")
        assert await owners() == [None]
        assert await refusal(boss.run(to_anna.replace("anna", "nobody"))) == 403
        with pytest.raises(SqlError, match="User:NAME"):
            await boss.run(to_anna.replace("User:", ""))
        await boss.run(to_anna)
        assert await owners() == ["anna"]
        await anna.run(f"PAUSE {id};")
        await boss.run(f"ALTER QUERY {id} OWNER TO 'server';")
        assert await refusal(anna.run(f"RESUME {id};")) == 403


async def test_a_stopped_query_shows_values_to_readers_and_obeys_its_owner(kafka, tmp_path, monkeypatch):
    async def stop(sql):
        return (await sql.run("SHOW QUERIES;"))["queries"][0].get("stop", {})

    async def offset():
        return (await stop(boss)).get("offset")

    async with service(kafka, tmp_path) as (admin, boss, anna):
        entries = []
        monkeypatch.setattr(boss.engine.context.processing_log, "_add", lambda *entry: entries.append(repr(entry)))
        await admin.set_password("operator", "right")
        rights = [Acl("cluster", "kafka-cluster", "User:operator", "alter")]
        rights += [Acl("topic", "letters", "User:operator", it) for it in ("create", "write")]
        await admin.create_acls([*rights, Acl("topic", "letters", "User:sql", "write")])
        await until(lambda: logs_in(kafka, "operator"))
        operator = Sql(boss.engine, await boss.engine.log_in("operator", "right"))
        await boss.run(ORDERS.replace("orders", "open") + "INSERT INTO open VALUES ('private', 1);")
        id = await boss.start(
            "CREATE STREAM mine WITH (kafka_topic='mine') AS SELECT *, CAST(product AS INT) FROM open;"
        )
        await until(offset, 0)
        assert "private" in (await stop(anna))["reason"]
        assert (await stop(operator))["skip"] == (await stop(anna))["skip"]
        assert "private" not in str([await operator.run("SHOW QUERIES EXTENDED;"), entries])
        assert await refusal(anna.run((await stop(anna))["skip"])) == 403
        await boss.run(f"ALTER QUERY {id} OWNER TO 'User:anna';")
        to_letters = f"ALTER QUERY {id} WITH (DEAD_LETTER_TOPIC='letters');"
        assert [await refusal(it.run(to_letters)) for it in (anna, operator)] == [403, 403]
        await admin.create_acls([Acl("topic", "letters", "User:anna", "write")])
        await until(lambda: refusal(operator.run(to_letters)), None)
        await boss.run("CREATE STREAM letters (qty INT) WITH (kafka_topic='letters', value_format='JSON');")
        await boss.until_rows("SELECT qty FROM letters;", [(1,)])
        await admin.delete_acls(AclFilter(principal="User:anna", operation="write"))

        async def lacks_it():
            return "anna lacks the permission WRITE on the topic letters" in str(await boss.run(f"EXPLAIN {id};"))

        await until(lacks_it)


async def test_a_users_own_query_puts_no_value_into_the_shared_log(kafka, tmp_path, monkeypatch):
    async with service(kafka, tmp_path) as (_, boss, anna):
        entries = []
        monkeypatch.setattr(boss.engine.context.processing_log, "_add", lambda *entry: entries.append(repr(entry)))
        await boss.run(ORDERS.replace("'orders'", "'open'"))
        await boss.order(private=1)
        await anna.run("SET 'barnabas.sql.dialect'='ksqldb';")
        async with anna.query("SELECT CAST(rowkey AS INT) FROM OPEN;") as rows:
            assert (await take(rows), "private" in rows.first_trouble) == ([(None,)], True)
        assert [("offset 0" in entry, "private" in entry) for entry in entries] == [(True, False)]
