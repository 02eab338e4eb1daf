"""The routes, their shapes and their errors."""

from __future__ import annotations

import json
import socket
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest
from h2 import events
from h2.connection import H2Connection

from barnabas import testing
from barnabas.client import Acl, AclOperation, AclResource
from barnabas.client.blocking import Admin
from tests.support.sql.rest import EARLIEST, Rest, produce, server_in_thread
from tests.support.waiting import SECONDS, eventually

DELIMITED, KSQL = "application/vnd.ksqlapi.delimited.v1", "application/vnd.ksql.v1+json"
AS_ARRAY = {"accept": KSQL}
PULL = "SELECT * FROM sold WHERE product = 'tea';"
HEADER = {"queryId": None, "columnNames": ["PRODUCT", "TOTAL"], "columnTypes": ["STRING", "BIGINT"]}


@pytest.fixture(params=[False, True], ids=["HTTP/1.1", "HTTP/2"])
def either(url, request):
    with Rest(url, http2=request.param) as opened:
        yield opened


def stream(rest, name, columns="n INT"):
    return rest.run(f"CREATE STREAM {name} ({columns}) WITH (kafka_topic='{name}', value_format='JSON', partitions=1);")


def lines(answer):
    return [json.loads(line) for line in answer.text.splitlines()]


def test_the_server_describes_itself(rest):
    assert rest.get("/", follow_redirects=True).json()["KsqlServerInfo"]["ksqlServiceId"] == "default_"
    assert rest.get("/info", headers={"accept": KSQL}).headers["content-type"] == KSQL
    assert rest.get("/healthcheck").json()["details"]["kafka"] == {"isHealthy": True}
    assert [each["hostAlive"] for each in rest.get("/clusterStatus").json()["clusterStatus"].values()] == [True]
    assert rest.get("/is_valid_property/auto.offset.reset").json() is True
    ids = rest.get("/v1/metadata/id").json()
    assert (ids["scope"]["clusters"]["ksql-cluster"], rest.get("/v1/metadata").json()["clusterId"]) == ("default_", ids)
    assert "barnabas_sql_commands" in rest.get("/metrics").text


def test_a_command_has_a_status_and_a_number(rest):
    [result] = stream(rest, "numbered")
    assert rest.get("/status").json()["commandStatuses"][result["commandId"]] == "SUCCESS"
    for id in (result["commandId"], "stream/NUMBERED/create"):
        assert rest.get(f"/status/{id}").json() == {"status": "SUCCESS", "message": result["commandStatus"]["message"]}
    asked = {"commandSequenceNumber": result["commandSequenceNumber"], "sessionVariables": {"it": "numbered", "n": 1}}
    assert rest.run("DESCRIBE ${it};", **asked)[0]["sourceDescription"]["topic"] == "numbered"


def test_an_error_has_its_statement_and_the_results_before_it(rest):
    answer = rest.post("/ksql", json={"ksql": "SHOW TABLES;\nDESCRIBE ordres;\nSHOW STREAMS;"})
    found = answer.json()
    assert (answer.status_code, found["@type"], found["error_code"]) == (400, "statement_error", 40001)
    assert (found["statementText"], [each["@type"] for each in found["entities"]]) == ("DESCRIBE ordres;", ["tables"])
    assert "Did you mean ORDERS?" in found["message"]


@pytest.mark.parametrize(
    ("method", "path", "body", "headers", "code"),
    [
        ("POST", "/ksql", {"ksql": PULL}, {}, 40002),
        ("POST", "/query", {"ksql": "SHOW STREAMS;"}, {}, 40001),
        ("POST", "/query-stream", {"sql": "SELECT * FROM"}, {}, 40001),
        ("POST", "/query-stream", {"sql": PULL, "properties": {"ksql.service.id": "x"}}, {}, 40001),
        ("POST", "/query-stream", {"sql": PULL, "properties": {"a": []}}, {}, 40000),
        ("POST", "/query-stream", {"sql": 1}, {}, 40000),
        ("POST", "/query-stream", {}, {}, 40000),
        ("POST", "/ksql", b"{", {}, 40000),
        ("POST", "/ksql", b'{"ksql": "\xff"}', {}, 40000),
        ("POST", "/ksql", b'{"properties": {"a": ' + b"[" * 50_000, {}, 40000),
        ("POST", "/close-query", {"queryId": "nothing"}, {}, 40001),
        ("POST", "/inserts-stream", {"target": "nothing"}, {}, 40001),
        ("POST", "/inserts-stream", b"\n", {}, 40000),
        ("POST", "/inserts-stream", b"x" * 300_000, {}, 41300),
        ("POST", "/ksql", b"x" * 300_000, {}, 41300),
        ("GET", "/info", b"", {"host": "other.test"}, 42100),
        ("GET", "/is_valid_property/ksql.service.id", b"", {}, 40000),
        ("GET", "/status/nothing", b"", {}, 40400),
        ("GET", "/nothing", b"", {}, 40400),
        ("GET", "/ksql", b"", {}, 40500),
        ("POST", "/query-stream", {"sql": PULL}, {"accept": "text/html, application/json;q=0"}, 40600),
        ("POST", "/query-stream", {"sql": "PRINT orders;"}, {"accept": "application/json"}, 40600),
        ("POST", "/ksql", {"ksql": "SHOW STREAMS;"}, {"origin": "http://other.test"}, 40301),
    ],
    ids=lambda value: str(value)[:30],
)
def test_wrong_requests(url, method, path, body, headers, code):
    content = body if isinstance(body, bytes) else json.dumps(body)
    with Rest(url, http2=True) as rest:
        answer = rest.request(method, path, content=content, headers=headers)
    assert (answer.status_code, answer.json()["error_code"]) == (code // 100, code)


def test_only_listed_pages_and_known_host_names_get_in(rest):
    answer = rest.post("/ksql", json={"ksql": "SHOW STREAMS;"}, headers={"origin": "http://ours.test"})
    assert (answer.status_code, answer.headers["access-control-allow-origin"]) == (200, "http://ours.test")
    assert rest.get("/info", headers={"host": "other.test"}).status_code == 421


def test_a_pull_query_in_each_form(either):
    answer = either.post("/query-stream", json={"sql": PULL})
    assert (answer.headers["content-type"], lines(answer)) == (DELIMITED, [HEADER, ["tea", 5]])
    wishes = {"accept": f"{DELIMITED};q=0.25, application/json;q=0.5"}
    assert either.post("/query-stream", json={"sql": PULL}, headers=wishes).json() == [HEADER, ["tea", 5]]
    header, row = either.post("/query", json={"ksql": PULL}, headers=AS_ARRAY).json()
    assert (header["header"]["schema"], row) == ("`PRODUCT` STRING, `TOTAL` BIGINT", {"row": {"columns": ["tea", 5]}})
    assert either.post("/query", json={"ksql": PULL}, headers={"accept": "*/*"}).json()[1:] == [row]
    assert lines(either.post("/query", json={"ksql": PULL}, headers={"accept": DELIMITED})) == [HEADER, ["tea", 5]]
    del either.headers["accept"]
    assert len(either.post("/query", json={"ksql": PULL.replace("tea", "gin")}).json()) == 1
    assert either.post("/query", json={"ksql": PULL.replace(";", " LIMIT 1;")}).json()[1:] == [row]


def test_a_push_query_with_a_limit_and_a_print(rest):
    asked = {"ksql": "SELECT qty FROM orders EMIT CHANGES LIMIT 2;", "streamsProperties": EARLIEST}
    rows = [{"row": {"columns": [2]}}, {"row": {"columns": [1]}}, {"finalMessage": "Limit Reached"}]
    assert rest.post("/query", json=asked, headers=AS_ARRAY).json()[1:] == rows
    assert rest.post("/query-stream", json=asked, headers={"accept": "application/json"}).json()[1:] == [[2], [1]]
    printed = rest.post("/query-stream", json={"sql": "PRINT orders FROM BEGINNING LIMIT 3;"}).text
    assert printed.count("rowtime: ") == 3


def test_a_table_tells_what_it_has_lost(rest, kafka):
    rest.run(
        "CREATE TABLE lost (k STRING PRIMARY KEY, n INT) WITH (kafka_topic='lost', value_format='JSON', partitions=1);"
    )
    asked = {"ksql": "SELECT * FROM lost EMIT CHANGES;", "streamsProperties": EARLIEST}
    with rest.stream("POST", "/query", json=asked, headers=AS_ARRAY) as answer:
        read = answer.iter_lines()
        next(read)
        produce(kafka, "lost", b'{"n": 1}', key=b"a")
        assert next(read) == '{"row":{"columns":["a",1]}},'
        produce(kafka, "lost", None, key=b"a")
        assert next(read) == '{"row":{"columns":["a",null],"tombstone":true}},'
    produce(kafka, "lost", b'{"n": 2}', key=b"b")
    asked["ksql"] = "SELECT * FROM lost EMIT CHANGES LIMIT 3;"
    in_array = rest.post("/query-stream", json=asked, headers={"accept": "application/json"}).json()
    assert rest.rows(asked["ksql"]) == in_array[1:] == [["a", 1], ["b", 2]]


def test_a_push_query_ends_when_it_is_closed_or_its_client_leaves(either, rest):
    asked = {"sql": "SELECT qty FROM orders EMIT CHANGES;"}
    with either.stream("POST", "/query-stream", json=asked) as answer:
        read = answer.iter_lines()
        assert rest.post("/close-query", json={"queryId": json.loads(next(read))["queryId"]}).status_code == 200
        assert list(read) == []
    with either.stream("POST", "/query-stream", json=asked) as answer:
        read = answer.iter_lines()
        id = json.loads(next(read))["queryId"]
        assert id in rest.open_queries()
        either.close()
    eventually(lambda: id not in rest.open_queries())


def test_values_keep_their_digits_on_the_way_in_and_out(rest):
    columns = "d DECIMAL(30, 10), f DOUBLE, b BYTES, t TIMESTAMP, m MAP<STRING, ARRAY<DATE>>, s STRUCT<x TIME, y INT>"
    stream(rest, "typed", columns)
    given = (
        '{"d": 12345678901234567890.1234567891, "f": 0.5, "b": "AP8=", "t": 1, "m": {"k": [1, null]}, "s": {"x": 5000}}'
    )
    assert lines(rest.post("/inserts-stream", content='{"target": "typed"}\n' + given)) == [{"status": "ok", "seq": 0}]
    answer = rest.post(
        "/query-stream", json={"sql": "SELECT *, d - d AS z, CAST('Infinity' AS DOUBLE) AS i FROM typed;"}
    )
    row = answer.text.splitlines()[1]
    assert json.loads(row, parse_float=Decimal)[:6] == [
        Decimal("12345678901234567890.1234567891"),
        0.5,
        "AP8=",
        "1970-01-01T00:00:00.001",
        {"k": ["1970-01-02", None]},
        {"X": "00:00:05", "Y": None},
    ]
    assert row.endswith(',0.0000000000,"Infinity"]')


def test_each_inserted_row_gets_its_own_answer(either, request):
    name = f"each{request.node.callspec.indices['either']}"
    stream(either, name)
    body = f'{{"target": "{name}"}}\n{{"n": 1}}\n\nnonsense\n{{"n": "x"}}\r\n[]\n{{"N": 2}}'
    acks = either.post("/inserts-stream", content=body, headers={"accept": "application/json"}).json()
    assert [(each["seq"], each["status"]) for each in acks] == list(enumerate(["ok", "error", "error", "error", "ok"]))
    assert either.rows(f"SELECT n FROM {name};") == [[1], [2]]


def test_inserts_may_be_more_than_a_request_and_a_slow_reader_holds_back_nobody(url, rest):
    stream(rest, "big", "text STRING")
    body = '{"target": "big"}\n' + (json.dumps({"text": "x" * 1000}) + "\n") * 300
    with Rest(url, http2=True) as writer:
        assert [each["status"] for each in lines(writer.post("/inserts-stream", content=body))] == ["ok"] * 300
    h2, got = H2Connection(), {1: [], 3: []}

    def ask(number, query):
        head = [(":method", "POST"), (":path", "/query-stream"), (":scheme", "http"), (":authority", "localhost")]
        h2.send_headers(number, head)
        h2.send_data(number, json.dumps({"sql": query, "properties": EARLIEST}).encode(), end_stream=True)

    def read_until(condition):
        while not condition():
            connection.sendall(h2.data_to_send())
            for event in h2.receive_data(connection.recv(65536) or pytest.fail("the server has hung up")):
                if isinstance(event, events.DataReceived) and event.data:
                    got[event.stream_id].append(event.data)

    with socket.create_connection((rest.base_url.host, rest.base_url.port), SECONDS) as connection:
        h2.initiate_connection()
        h2.increment_flow_control_window(2**30)
        ask(1, "SELECT text FROM big EMIT CHANGES;")
        read_until(lambda: sum(map(len, got[1])) > 65_535 - 1005)
        assert all(frame.count(b"\n") == 1 for frame in got[1][:65])
        ask(3, PULL)
        read_until(lambda: len(got[3]) == 2)
        h2.increment_flow_control_window(2**20, 1)
        read_until(lambda: b"".join(got[1]).count(b"\n") == 301)


def test_the_users_of_a_file_log_in_and_guesses_are_limited(kafka, tmp_path):
    (tmp_path / "users").write_text("anna: right\nbert: right\n")
    settings = {"barnabas.http.users.file": str(tmp_path / "users"), "ksql.service.id": "file_"}
    with server_in_thread(kafka.bootstrap, settings) as url, Rest(url) as rest:
        assert rest.get("/info").headers["www-authenticate"] == 'Basic realm="SQL"'
        assert rest.get("/info", headers={"authorization": "Basic ?"}).json()["error_code"] == 40100
        assert rest.get("/healthcheck").status_code == 200
        assert [rest.get("/info", auth=("anna", str(it))).status_code for it in range(11)] == [401] * 10 + [429]
        assert [rest.get("/info", auth=("bert", "right")).status_code for _ in range(11)] == [200] * 11
        assert rest.post("/ksql/terminate", json={}, auth=("bert", "right")).json()[0]["@type"] == "currentStatus"


@pytest.mark.costly
def test_kafka_users_log_in_and_read_only_what_they_may():
    with testing.kafka(secure=True) as kafka, Admin(kafka.bootstrap, **kafka.access.barnabas) as admin:
        kafka.create_topics(["open", "secret"])
        admin.create_acls([Acl(AclResource.TOPIC, "open", "User:few", AclOperation.READ)])
        admin.set_password("few", "right")
        for topic in ("open", "secret"):
            produce(kafka, topic, b'{"n": 1}')
        with (
            server_in_thread(kafka.bootstrap, {"authentication.method": "BASIC"}, kafka.access.barnabas) as url,
            Rest(url, auth=(kafka.access.username, kafka.access.password)) as boss,
            Rest(url, auth=("few", "right")) as few,
            ThreadPoolExecutor(20) as pool,
        ):
            assert list(pool.map(lambda _: boss.get("/info").status_code, range(20))) == [200] * 20
            stream(boss, "secret")
            assert boss.get("/info", auth=("few", "wrong")).status_code == 401
            boss.post("/ksql", json={"ksql": "CREATE STREAM veiled AS SELECT * FROM secret;"})
            assert "VEILED" in boss.get("/metrics").text
            assert "VEILED" not in boss.get("/metrics", auth=None).text
            assert few.rows("SELECT n FROM open;") == [[1]]
            for statement, status in ("SELECT n FROM secret;", 400), ("PRINT secret;", 403):
                assert few.post("/query", json={"ksql": statement}).status_code == status
            assert few.post("/inserts-stream", json={"target": "secret"}).status_code == 400


def test_a_truncation_ends_a_query_whose_form_has_no_room_for_a_warning(rest, kafka):
    stream(rest, "cut")
    rest.run("CREATE TABLE was_cut (k STRING PRIMARY KEY, op STRING) WITH (kafka_topic='cut', value_format='JSON');")
    produce(kafka, "cut", b'{"op": "t"}')
    query = {"sql": "SELECT k FROM was_cut EMIT CHANGES LIMIT 1;", "properties": {"barnabas.sql.dialect": "ksqldb"}}
    _, error = lines(rest.post("/query-stream", json=query))
    assert error["error_code"] == 40900
    produce(kafka, "cut", b'{"op": "c"}', b"a")
    _, row, _ = rest.post("/query-stream", json=query, headers=AS_ARRAY).json()
    assert row["row"]["columns"] == ["a"]
    assert error["message"].startswith(row["warning"])
