"""Programs that run on a `Machine`, against the cluster of docs/operate/production.md."""

import json
import re
import select
import socket
import ssl
import sys
from pathlib import Path

import httpx
import yaml

from barnabas.cli.connection.access import Asked, resolve
from barnabas.client.blocking import Consumer, Producer

SECONDS = 180


def access_of(user):
    return resolve(Asked(command_config=Path(f"secure/client-{user}.properties")))


def web():
    trusted = ssl.create_default_context(cafile="secure/authority.pem")
    return httpx.Client(verify=trusted, follow_redirects=True, timeout=SECONDS)


def tour(name, own_host):
    """As Anna: a query, a connector that reads Avro, the bridge and the console. She is confined to `shop.`."""
    services = access_of("anna").services
    urls = {role: service.first_url for role, service in services.items()}
    user, password = services["sql"].login.split(":", 1)
    with web() as http, socket.create_server(("", 0)) as server:
        for role, path in {"registry": "subjects", "connect": "connectors", "bridge": "topics"}.items():
            assert http.get(f"{urls[role]}/{path}").status_code == 401
        front = http.get(urls["console"]).raise_for_status()
        console = f"{urls['console']}/{front.url.path.split('/')[1]}"
        [token] = re.findall(r'name="form-token" content="(\w+)"', front.text)
        http.post(f"{console}/login", data={"_token": token, "user": user, "password": password}).raise_for_status()
        http.auth = (user, password)

        table = f"CREATE TABLE {name} WITH (kafka_topic='%s') AS SELECT item, COUNT(*) AS n FROM orders GROUP BY item;"
        start = {"streamsProperties": {"auto.offset.reset": "earliest"}}
        assert http.post(f"{urls['sql']}/ksql", json={"ksql": table % "payroll", **start}).status_code == 403
        made = http.post(f"{urls['sql']}/ksql", json={"ksql": table % f"shop.{name}", **start})
        assert made.is_success, made.text
        waiting = {"barnabas.sql.pull.wait.for.input": "true", "barnabas.sql.pull.timeout.ms": SECONDS * 1000}
        rows = http.post(f"{urls['sql']}/query-stream", json={"sql": f"SELECT * FROM {name};", "properties": waiting})
        assert '["tea",1]' in rows.text, rows.text

        schema = {"schema": '"string"'}
        assert http.post(f"{urls['registry']}/subjects/payroll-value/versions", json=schema).status_code == 403

        record = {"value_schema": '"string"', "records": [{"value": "tea"}]}
        avro = {"content-type": "application/vnd.kafka.avro.v2+json"}
        assert http.post(f"{urls['bridge']}/topics/payroll", json=record, headers=avro).status_code == 403
        made = http.post(f"{urls['bridge']}/topics/shop.{name}.http", json=record, headers=avro)
        assert made.is_success, made.text

        sink = {
            "connector.class": "io.confluent.connect.http.HttpSinkConnector",
            "topics": "shop.orders",
            "http.api.url": f"http://{own_host}:{server.getsockname()[1]}/",
            "request.body.format": "json",
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "io.confluent.connect.avro.AvroConverter",
        }
        connector = f"{urls['connect']}/connectors/shop.{name}"
        assert http.put(f"{connector}/config", json=sink | {"topics": "payroll"}).status_code == 403
        made = http.put(f"{connector}/config", json=sink)
        assert made.is_success, made.text
        assert select.select([server], [], [], SECONDS)[0], http.get(f"{connector}/status").text
        with server.accept()[0] as peer:
            request = b""
            while b'"tea"' not in request:
                request += (more := peer.recv(4096))
                assert more, request
            peer.sendall(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")

        pages = {"schemas": "shop.orders-value", "connectors": f"shop.{name}", "sql/queries": name.upper()}
        for page, word in pages.items():
            assert word in http.get(f"{console}/{page}").text, page
        http.delete(connector).raise_for_status()


def scrape():
    """Does what the scrape file says, and prints the targets."""
    with web() as http:
        for job in yaml.safe_load(Path("secure/prometheus.yml").read_text())["scrape_configs"]:
            for target in job["static_configs"][0]["targets"]:
                url = f"{job.get('scheme', 'http')}://{target}/metrics"
                assert "barnabas_" in http.get(url, auth=tuple(job["basic_auth"].values())).raise_for_status().text
                assert "scheme" in job or http.get(url).status_code == 401
                print(target)


def produce(user, instance):
    """An instance of an application. It sends until its input ends, and prints how many records were acknowledged."""
    access, sent = access_of(user), 0
    with Producer(access.bootstrap, **access.security) as producer:
        while sent == 0 or not select.select([sys.stdin], [], [], 0.01)[0]:
            producer.send("shop.load", f"{instance} {sent}".encode())
            if (sent := sent + 1) == 1:
                print("sending", flush=True)
    print(sent)


def consume(user, counts):
    """Each acknowledged record is there once."""
    access = access_of(user)
    missing = {f"{instance} {n}".encode() for instance, count in json.loads(counts).items() for n in range(count)}
    options = {"group": "shop.load", "topics": "shop.load", "auto_offset_reset": "earliest"}
    with Consumer(access.bootstrap, **options, **access.security) as consumer:
        for record in consumer:
            missing.remove(record.value)
            if not missing:
                break


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
