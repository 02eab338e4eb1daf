"""Work for the registry, Connect, SQL, streams and the console."""

import hashlib
import json
import sqlite3
from contextlib import closing
from datetime import datetime, timedelta
from decimal import Decimal

from pyiceberg.table import StaticTable

from tests.support.console.browser import Browser
from tests.support.releases.platform.work import Work
from tests.support.waiting import SECONDS, eventually

_CENTS = {"tea": 300, "cake": 500, "jam": 200}
_PRODUCTS = list(_CENTS)
_TEXT = dict.fromkeys(("key.converter", "value.converter"), "org.apache.kafka.connect.storage.StringConverter")
_AVRO = dict.fromkeys(("key.converter", "value.converter"), "io.confluent.connect.avro.AvroConverter")


class Registry(Work):
    def create(self):
        self.schemas = {}

    def add(self, name):
        fields = [{"name": each, "type": "int", "default": 0} for each in self.added]
        numbered = "".join(f"int32 {each} = {number};" for number, each in enumerate(self.added, 1))
        properties = {each: {"type": "integer"} for each in self.added}
        for kind, text in {
            "AVRO": json.dumps({"type": "record", "name": "Order", "fields": fields}),
            "PROTOBUF": f'syntax = "proto3"; message Order {{ {numbered} }}',
            "JSON": json.dumps({"type": "object", "properties": properties, "additionalProperties": False}),
        }.items():
            body = {"schemaType": kind, "schema": text}
            number = self.site.ask("schema-registry", f"/subjects/{kind}/versions", body)["id"]
            assert number not in self.schemas
            self.schemas[number] = body

    def results(self, numbers):
        for number, body in self.schemas.items():
            yield self.site.ask("schema-registry", f"/subjects/{body['schemaType']}", body)["id"], number


class _Connectors(Work):
    def connector(self, name, kind, settings):
        self.site.ask("connect", "/connectors", {"name": name, "config": {"connector.class": kind, **settings}})

    def states(self, *names):
        for name in names:
            tasks = self.site.request("connect", f"/connectors/{name}/status").json().get("tasks", [])
            yield (name, [task.get("trace") or task["state"] for task in tasks]), (name, ["RUNNING"])

    def database(self):
        postgres = self.site.postgres
        login = {"connection.user": postgres.user, "connection.password": postgres.password}
        return {"connection.url": postgres.jdbc_url, **login}

    def rows(self, table, columns):
        if self.site.postgres.value("SELECT to_regclass(%s)", [table]) is None:
            return None
        return self.site.postgres.sql(f"SELECT {columns} FROM {table} ORDER BY id")


class Files(_Connectors):
    def create(self):
        self.create_topic("lines")
        self.file = self.site.files / "lines.txt"
        self.file.touch()
        self.connector("lines", "FileStreamSource", {"file": str(self.file), "topic": "lines", **_TEXT})

    def add(self, name):
        (self.site.files / name).touch()
        self.connector(name, "FileStreamSink", {"file": str(self.site.files / name), "topics": "lines", **_TEXT})

    def feed(self, numbers):
        with self.file.open("a") as file:
            file.writelines(f"{number}\n" for number in numbers)

    def results(self, numbers):
        yield from self.states("lines", *self.added)
        yield self.site.numbers("lines"), numbers
        for name in self.added:  # this sink may repeat lines
            yield list(dict.fromkeys(map(int, (self.site.files / name).read_text().split()))), numbers


def _time(number):
    return datetime.fromisoformat("2024-05-06 07:08:09.123") + timedelta(days=number)


class Capture(_Connectors):
    """Each number inserts a row, and updates or deletes the row before it."""

    TOPIC = "shop.public.people"

    def create(self):
        postgres = self.site.postgres
        postgres.sql("CREATE TABLE people (id int PRIMARY KEY, card text, mail text, owes numeric(9,2), at timestamp)")
        postgres.sql("INSERT INTO people VALUES (-1, 'secret', 'secret', 0, now())")
        source = {
            "database.hostname": postgres.host,
            "database.port": str(postgres.port),
            "database.user": postgres.user,
            "database.password": postgres.password,
            "database.dbname": postgres.name,
            "topic.prefix": "shop",
            "table.include.list": "public.people",
            "publication.autocreate.mode": "filtered",
            "column.mask.with.4.chars": "public.people.card",
            "column.mask.hash.v2.SHA-256.with.salt.pepper": "public.people.mail",
        }
        self.create_topic(self.TOPIC)
        self.connector("capture", "io.debezium.connector.postgresql.PostgresConnector", source | _AVRO)
        sink = {"topics": self.TOPIC, "table.name.format": "people_copy", "auto.create": "true", **self.database()}
        sink |= {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true", "auto.evolve": "true"}
        self.connector("copy", "io.confluent.connect.jdbc.JdbcSinkConnector", sink | _AVRO)
        eventually(lambda: self.site.records(self.TOPIC), "the snapshot is taken")

    def add(self, name):
        self.site.postgres.sql(f"ALTER TABLE people ADD {name} int")

    def feed(self, numbers):
        sql = self.site.postgres.sql
        for number in numbers:
            sql("INSERT INTO people VALUES (%s, 'secret', 'secret', 0.25, %s)", [number, _time(number)])
            change = f"UPDATE people SET owes = id, {self.added[-1]} = id" if number % 2 else "DELETE FROM people"
            sql(f"{change} WHERE id = {number - 1}")

    def results(self, numbers):
        yield from self.states("capture", "copy")
        masked = f"'****', '{hashlib.sha256(b'peppersecret').hexdigest()}', to_jsonb(people) - 'card' - 'mail'"
        yield (
            self.rows("people_copy", "card, mail, to_jsonb(people_copy) - 'card' - 'mail'"),
            self.rows("people", masked),
        )
        events = [record for record in self.site.records(self.TOPIC) if record.value is not None]
        yield len(events), 1 + 2 * len(numbers)
        yield len({event.key for event in events}), 1 + len(numbers)
        yield [event for event in events if "secret" in repr((event.value, event.headers))], []


class Polling(_Connectors):
    """A polled table goes to the two sinks that keep their own offsets."""

    def create(self):
        self.site.postgres.sql("CREATE TABLE visits (id int PRIMARY KEY, paid numeric(9,2), at timestamp NOT NULL)")
        self.create_topic("polled-visits")
        source = {"table.whitelist": "visits", "topic.prefix": "polled-", "poll.interval.ms": "1000"}
        source |= {"mode": "timestamp+incrementing", "incrementing.column.name": "id", "timestamp.column.name": "at"}
        self.connector("poll", "io.confluent.connect.jdbc.JdbcSourceConnector", source | self.database())
        sink = {"topics": "polled-visits", "table.name.format": "visits_copy", "auto.create": "true"}
        sink |= {"offsets.table": "sink_offsets", **self.database()}
        self.connector("insert", "io.confluent.connect.jdbc.JdbcSinkConnector", sink)
        lake = {
            "topics": "polled-visits",
            "iceberg.tables": "shop.visits",
            "iceberg.tables.auto-create-enabled": "true",
            "iceberg.catalog.type": "jdbc",
            "iceberg.catalog.uri": f"jdbc:sqlite:{self.site.files}/catalog.db",
            "iceberg.catalog.warehouse": (self.site.files / "lake").as_uri(),
            "iceberg.control.commit.interval-ms": "1000",
        }
        self.connector("lake", "org.apache.iceberg.connect.IcebergSinkConnector", lake)

    def feed(self, numbers):
        for number in numbers:
            self.site.postgres.sql("INSERT INTO visits VALUES (%s, %s, %s)", [number, Decimal("1.10"), _time(number)])

    def results(self, numbers):
        yield from self.states("poll", "insert", "lake")
        original = self.rows("visits", "id, paid, at")
        yield self.rows("visits_copy", "id, paid, at"), original
        yield any(self.site.files.glob("lake/**/*.parquet")), True
        with closing(sqlite3.connect(self.site.files / "catalog.db", timeout=SECONDS)) as catalog:
            [(location,)] = catalog.execute("SELECT metadata_location FROM iceberg_tables")
        rows = StaticTable.from_metadata(location).scan().to_arrow().to_pylist()
        yield sorted((row["id"], row["paid"], row["at"].replace(tzinfo=None)) for row in rows), original


def _by_product(numbers):
    return {product: numbers[index::3] for index, product in enumerate(_PRODUCTS)}


def _priced(numbers):
    return [[number, _CENTS[_PRODUCTS[number % 3]]] for number in numbers]


class Streams(Work):
    """All sales fall into one window, which thus stays open while the releases change."""

    def create(self):
        for topic in ("sales", "prices", "baskets", "hours", "priced"):
            self.create_topic(topic, 2)
        for product, cents in _CENTS.items():
            self.site.producer.send("prices", b'{"cents": %d}' % cents, key=product.encode(), timestamp=self.site.hour)
        self.site.producer.flush()
        self.site.application.start("previous", wait=False)

    def feed(self, numbers):
        for number in numbers:
            sale = json.dumps({"n": number, "product": _PRODUCTS[number % 3]}).encode()
            self.site.producer.send("sales", sale, key=b"%d" % number, timestamp=self.site.hour + 1000 * (number + 1))
        self.site.producer.flush()

    def results(self, numbers):
        records = self.site.records
        yield sorted(json.loads(each.value) for each in records("priced")), _priced(numbers)
        yield {it.key.decode(): json.loads(it.value)["numbers"] for it in records("baskets")}, _by_product(numbers)
        yield list({each.key: json.loads(each.value) for each in records("hours")}.values()), [len(numbers) // 3] * 3


class Queries(Work):
    """They read the topics of `Streams`."""

    def create(self):
        self.site.sql("""
            CREATE STREAM sales (n INT, product STRING) WITH (kafka_topic='sales', value_format='JSON');
            CREATE TABLE prices (product STRING PRIMARY KEY, cents INT)
              WITH (kafka_topic='prices', value_format='JSON');
            CREATE TABLE totals WITH (value_format='AVRO') AS
              SELECT product, SUM(n) AS total, AVG(n) AS mean FROM sales GROUP BY product;
            CREATE TABLE hourly AS SELECT product, COUNT(*) AS sold FROM sales
              WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 HOUR) GROUP BY product;
            CREATE STREAM bills AS SELECT s.product, n, cents FROM sales s JOIN prices p ON s.product = p.product;
        """)

    def add(self, name):
        """A query in the standard dialect would bar the way back."""
        dialect = {"barnabas.sql.dialect": "ksqldb"} if self.site.release == "this" else {}
        select = "SELECT product, SUM(n) AS total FROM sales GROUP BY product"
        self.site.sql(f"CREATE TABLE sums_{name} AS {select};", dialect)

    def results(self, numbers):
        groups = sorted(_by_product(numbers).items())
        yield sorted(list(json.loads(each.value).values()) for each in self.site.records("BILLS")), _priced(numbers)
        yield self._pull("* FROM totals"), [[key, sum(group), sum(group) / len(group)] for key, group in groups]
        yield self._pull("product, sold FROM hourly"), [[key, len(group)] for key, group in groups]
        for name in self.added:
            yield self._pull(f"* FROM sums_{name}"), [[key, sum(group)] for key, group in groups]

    def _pull(self, query):
        response = self.site.request("sql", "/query", {"ksql": f"SELECT {query};"})
        if not response.is_success:
            return response.text
        return sorted(each["row"]["columns"] for each in response.json() if "row" in each)


class Console(Work):
    def results(self, numbers):
        with Browser(self.site.layout.urls["console"], "local", verify=self.site.trust) as browser:
            browser.log_in(self.site.access.username, self.site.access.password)
            for path, word in {"/topics": "archive", "/schemas": "TOTALS-value", "/connectors": "capture"}.items():
                text = browser.get(path, None).text
                yield word if word in text else text, word
