"""A program that uses each way from one service to another, as the user `admin`."""

from __future__ import annotations

import json
import re
import socket
import sys

import httpx

STATEMENTS = """
CREATE STREAM orders (item STRING) WITH (kafka_topic='orders', partitions=1, value_format='PROTOBUF');
SET 'auto.offset.reset'='earliest';
CREATE TABLE totals AS SELECT item, COUNT(*) AS n FROM orders GROUP BY item;
INSERT INTO orders VALUES ('tea');
SHOW CONNECTORS;
"""


def good(answer: httpx.Response) -> httpx.Response:
    assert answer.status_code == 200, (answer.url, answer.status_code, answer.text[-3000:])
    return answer


def tour(urls: dict[str, str], password: str | None, probes: list[str], seconds: float, own_host: str = "node") -> None:
    with httpx.Client(follow_redirects=True, timeout=seconds) as http:
        for probe in probes:
            good(http.get(probe))
        front = good(http.get(urls["console"]))
        console = f"{urls['console']}/{front.url.path.split('/')[1]}"
        if password is not None:
            assert http.get(f"{urls['registry']}/subjects").status_code == 401
            assert http.get(f"{urls['connect']}/connectors").status_code == 401
            assert http.post(f"{urls['sql']}/ksql", json={"ksql": "SHOW TOPICS;"}).status_code == 401
            assert http.get(f"{urls['bridge']}/topics").status_code == 401
            assert front.url.path.endswith("/login")
            [token] = re.findall(r'name="form-token" content="(\w+)"', front.text)
            good(http.post(f"{console}/login", data={"_token": token, "user": "admin", "password": password}))
            http.auth = ("admin", password)
        answers = good(http.post(f"{urls['sql']}/ksql", json={"ksql": STATEMENTS})).json()
        assert answers[-1]["connectors"] == [], answers
        waiting = {"barnabas.sql.pull.wait.for.input": "true", "barnabas.sql.pull.timeout.ms": int(seconds * 1000)}
        query = {"sql": "SELECT * FROM totals;", "properties": waiting}
        rows = good(http.post(f"{urls['sql']}/query-stream", json=query)).text
        assert '["tea",1]' in rows, rows
        for page, word in {"schemas": "orders-value", "connectors": "New connector", "sql/queries": "TOTALS"}.items():
            text = good(http.get(f"{console}/{page}")).text
            assert word in text, (page, text[-3000:])
        produce_over_http(http, urls["bridge"], "orders-by-http")
        deliver_an_order(http, urls["connect"], seconds, own_host)


def produce_over_http(http: httpx.Client, bridge: str, topic: str) -> None:
    """The bridge registers the schema."""
    body = {"value_schema": '"string"', "records": [{"value": "tea"}]}
    headers = {"content-type": "application/vnd.kafka.avro.v2+json"}
    assert good(http.post(f"{bridge}/topics/{topic}", json=body, headers=headers)).json()["offsets"][0]["offset"] == 0


def deliver_an_order(http: httpx.Client, worker: str, seconds: float, own_host: str) -> None:
    """The connector names no registry. It cannot read the file from which the worker has its login."""
    with socket.create_server((own_host, 0)) as server:
        sink = {
            "connector.class": "io.confluent.connect.http.HttpSinkConnector",
            "topics": "orders",
            "http.api.url": f"http://{own_host}:{server.getsockname()[1]}/",
            "request.body.format": "json",
            "value.converter": "io.confluent.connect.protobuf.ProtobufConverter",
        }
        if http.auth is not None:
            header = "a:${file:/etc/kafka/secrets/users:admin}${chart:/etc/kafka/secrets/users:admin}"
            refusal = http.put(f"{worker}/connectors/out/config", json=sink | {"headers": header})
            assert "allowed.paths" in refusal.text, refusal.text
        http.put(f"{worker}/connectors/out/config", json=sink).raise_for_status()
        server.settimeout(seconds)
        with server.accept()[0] as peer:
            peer.settimeout(seconds)
            request = b""
            while b'"tea"' not in request:
                more = peer.recv(4096)
                assert more, request
                request += more
            peer.sendall(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")


if __name__ == "__main__":
    tour(*json.loads(sys.argv[1]))
