"""Writes a directory for tests/cluster/formats: `python -m tests.support.releases.format_writer DIR`.
Run it with a Python that has the release installed.

One controller, two brokers; idempotent batches of every codec, a compacted topic, transactions, groups of both
protocols, settings, a deleted topic. From format 2 on also users, ACLs, quotas, a delegation token, metadata snapshots
and schemas of all three kinds. From format 3 on also a mirror link with its source, and what `parts_writer.py` writes.
From format 6 on also a backup of the metadata. `answers.json` has the token, and what the release's registry answered.
Broker 2 is killed before the last record, so that its logs are as a crash leaves them.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any
from urllib.error import URLError
from urllib.request import Request, urlopen

import trio
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas.net.transport import TcpNetwork
from barnabas.testing.ports import _claim
from tests.support.releases.parts_writer import write_parts, write_source
from tests.support.releases.stored_parts import BROKERS, PORT, SOURCE, Site

BOOTSTRAP = {"bootstrap.servers": BROKERS}
AT = ("--bootstrap", BROKERS)
REGISTRY = f"http://127.0.0.1:{PORT + 50}"
OF_ALL = f"""\
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:{PORT + 100}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT
default.replication.factor=2
min.insync.replicas=1
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
delegation.token.secret.key=only for this test
delegation.token.max.lifetime.ms=3155760000000
delegation.token.expiry.time.ms=3155760000000
metadata.log.max.record.bytes.between.snapshots=8192
log.retention.ms=-1
offsets.retention.minutes=52596000
"""
OF_BROKERS = """\
process.roles=broker
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
offsets.topic.num.partitions=2
offsets.topic.replication.factor=2
transaction.state.log.num.partitions=2
transaction.state.log.replication.factor=2
transaction.state.log.min.isr=1
transactional.id.expiration.ms=2147483647
group.initial.rebalance.delay.ms=0
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=2
share.coordinator.state.topic.min.isr=1
remote.log.manager.task.interval.ms=200
"""
OF_SOURCE = f"""\
process.roles=broker,controller
listeners=PLAINTEXT://{SOURCE},CONTROLLER://127.0.0.1:{PORT + 120}
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:{PORT + 120}
log.retention.ms=-1
"""
NODES = {
    "source-1": OF_SOURCE,
    "controller-101": f"{OF_ALL}process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:{PORT + 100}\n",
    "broker-1": f"{OF_ALL}{OF_BROKERS}listeners=PLAINTEXT://127.0.0.1:{PORT},LOGIN://127.0.0.1:{PORT + 10}\n",
    "broker-2": f"{OF_ALL}{OF_BROKERS}listeners=PLAINTEXT://127.0.0.1:{PORT + 1},LOGIN://127.0.0.1:{PORT + 11}\n",
}
MONEY = 'syntax = "proto3";\npackage shop;\nmessage Money { int64 cents = 1; }\n'
SCHEMAS: list[tuple[str, dict[str, Any]]] = [
    ("orders-value", {"schema": '{"type": "record", "name": "Order", "fields": [{"name": "n", "type": "int"}]}'}),
    (
        "orders-value",
        {
            "schema": '{"name": "Order", "type": "record", "fields": [{"type": {"type": "long"}, "name": "n"}]}',
            "metadata": {"properties": {"owner": "shop"}},
        },
    ),
    ("lax-value", {"schema": '{"type":"record","name":"Lax","fields":[{"name":"n","type":"int","default":"x"}]}'}),
    (
        "latest-value",
        {"schemaType": "JSON", "schema": '{"type": "number", "maximum": 0.12345678901234567890123, "minimum": -1e2}'},
    ),
    ("money", {"schemaType": "PROTOBUF", "schema": MONEY}),
    (
        "payments-value",
        {
            "schemaType": "PROTOBUF",
            "schema": 'syntax = "proto3";\nimport "money.proto";\nimport "google/protobuf/descriptor.proto";\n'
            "extend google.protobuf.FieldOptions { bool secret = 50000; }\n"
            "message Payment { shop.Money sum = 1 [(secret) = true]; map<string, int32> notes = 2; }\n",
            "references": [{"name": "money.proto", "subject": "money", "version": 1}],
        },
    ),
]


@contextmanager
def process(*words: object) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([*map(str, words)]) as running:
        try:
            yield running
        finally:
            running.terminate()


def node(barnabas: str, home: Path, name: str) -> Any:
    role, _, number = name.partition("-")
    file = home / name / f"{role}.properties"
    file.parent.mkdir()
    local = f"log.dirs={file.parent / 'data'}\nhttp.listener=none\n"
    if role == "broker":
        local += f"barnabas.remote.storage.url={(home / 'bucket').as_uri()}\nbarnabas.log.scrub.interval.ms=2000\n"
    file.write_text(f"node.id={number}\n{NODES[name]}{local}")
    cluster_id = "c291cmNlLW9mLWEtbGluaw" if role == "source" else "Zm9ybWF0cy1vZi1ub2Rlcw"
    quorum = [] if role == "broker" else ["--standalone"]
    run(barnabas, "format", "--config", file, "--cluster-id", cluster_id, *quorum)
    return process(barnabas, "server", "--config", file)


def run(*words: object, given: str = "") -> str:
    return subprocess.run([*map(str, words)], input=given, stdout=subprocess.PIPE, text=True, check=True).stdout


def send(topic: str, *records: tuple[bytes | None, bytes], **settings: object) -> None:
    """Each record in a batch of its own."""
    producer = Producer({**BOOTSTRAP, "enable.idempotence": True, **settings})
    for key, value in records:
        producer.produce(topic, value, key)
        producer.flush()


def write_transactions() -> None:
    producer = Producer({**BOOTSTRAP, "transactional.id": "payer"})
    producer.init_transactions()
    for number, end in enumerate(("commit", "abort", "commit")):
        producer.begin_transaction()
        producer.produce("payments", f"{end} {number}")
        producer.flush()
        producer.commit_transaction() if end == "commit" else producer.abort_transaction()


def commit_offsets(group: str, protocol: str) -> None:
    settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    consumer = Consumer({**BOOTSTRAP, **settings, "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    consumer.consume(50, timeout=30)
    consumer.commit(offsets=[TopicPartition("orders", 0, 20), TopicPartition("orders", 1, 25)], asynchronous=False)
    consumer.close()


def fill(barnabas: str) -> None:
    admin = AdminClient(BOOTSTRAP)
    while len(admin.list_topics(timeout=120).brokers) < 2:
        time.sleep(0.1)
    compacted = {"cleanup.policy": "compact"}
    topics = [NewTopic("orders", 2, 2), NewTopic("latest", 1, 2, config=compacted), NewTopic("payments", 1, 2)]
    for done in admin.create_topics([*topics, NewTopic("gone", 1, 2)]).values():
        done.result()
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        producer = Producer({**BOOTSTRAP, "compression.type": codec, "enable.idempotence": True, "linger.ms": 50})
        for number in range(10):
            producer.produce("orders", f"order {number} by {codec} " * 4, f"{codec}-{number}", partition=number % 2)
        producer.flush()
    send("latest", *((b"k%d" % (number % 3), b"v%d" % number) for number in range(6)))
    send("gone", (None, b"x"))
    write_transactions()
    commit_offsets("readers", "classic")
    commit_offsets("watchers", "consumer")
    for done in admin.delete_topics(["gone"]).values():
        done.result()
    for kind, name, setting in (("topic", "orders", "retention.ms=-1"), ("broker", "default", "log.retention.ms=-1")):
        run(barnabas, "config", "alter", kind, name, "--set", setting, *AT)


def write_permissions(barnabas: str, home: Path) -> dict[str, Any]:
    """Returns the token."""
    run(barnabas, "user", "set", "alice", *AT, given="alice's password\n")
    run(barnabas, "user", "set", "bob", "--mechanism=SCRAM-SHA-256", "--iterations=8192", *AT, given="bob's password\n")
    run(barnabas, "acl", "allow", "alice", "read", "--topic", "orders", *AT)
    run(barnabas, "quota", "set", "--user", "alice", "producer_byte_rate=1000000", *AT)
    login = home / "alice.properties"
    login.write_text(
        f"bootstrap.servers=127.0.0.1:{PORT + 10}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
        'username="alice" password="alice\'s password";\n'
    )
    return json.loads(run(barnabas, "token", "create", "--json", "--command-config", login))


def ask_registry(method: str, path: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    with urlopen(Request(REGISTRY + path, data, {"Content-Type": "application/json"}, method=method)) as answer:
        return json.load(answer)


def write_schemas(barnabas: str, home: Path) -> list[dict[str, Any]]:
    """Returns questions for a registry, with the answers of this one."""
    file = home / "registry.properties"
    file.write_text(f"listeners={REGISTRY}\nkafkastore.bootstrap.servers={AT[1]}\n")
    with process(barnabas, "registry", "--config", file) as registry:
        while registry.poll() is None:
            try:
                ask_registry("PUT", "/config/latest-value", {"compatibility": "FULL"})
                break
            except URLError:
                time.sleep(0.1)
        ask_registry("PUT", "/config/lax-value", {"validateNewSchemas": False})
        ids = [ask_registry("POST", f"/subjects/{subject}/versions", body)["id"] for subject, body in SCHEMAS]
        ask_registry("POST", "/subjects/gone-value/versions", {"schema": '"string"'})
        ask_registry("DELETE", "/subjects/gone-value")
        paths = ("/subjects", "/subjects?deleted=true", "/config/latest-value", *(f"/schemas/ids/{n}" for n in ids))
        questions = [("GET", path, None) for path in paths]
        questions += [("POST", f"/subjects/{subject}", body) for subject, body in SCHEMAS]
        return [{"question": each, "answer": ask_registry(*each)} for each in questions]


def write(barnabas: str, home: Path) -> dict[str, Any]:
    with ExitStack() as nodes:
        if not _claim(list(range(PORT, PORT + 121)), nodes):
            sys.exit(f"another program has one of the ports from {PORT} to {PORT + 120}")
        *_, second = [nodes.enter_context(node(barnabas, home, name)) for name in NODES]
        answers: dict[str, Any] = {}
        fill(barnabas)
        answers["token"] = write_permissions(barnabas, home)
        answers["registry"] = write_schemas(barnabas, home)
        site = Site(home, TcpNetwork(), time.time)
        trio.run(write_source, Site(home, site.network, site.clock, SOURCE))
        run(barnabas, "mirror", "create", "link", "--source-bootstrap", SOURCE, "--topics", "far", *AT)
        trio.run(write_parts, site)
        trio.run(partial(site.records, "far", at_least=2))
        (home / "backups").mkdir()
        run(barnabas, "metadata", "backup", home / "controller-101" / "data", home / "backups" / "metadata.tar")
        second.kill()
        send("latest", (b"k0", b"after the crash"))
    return answers


def keep(home: Path, target: Path) -> None:
    """Copy all but locks, RocksDB's own log, and the settings that name this machine's paths."""
    needless = shutil.ignore_patterns(".lock", ".barnabas", "LOCK", "LOG", "LOG.old.*")
    for folder in filter(Path.is_dir, home.iterdir()):
        shutil.copytree(folder, target / folder.name, ignore=needless)
    for properties in target.glob("*/*.properties"):
        properties.write_text(properties.read_text().partition("log.dirs=")[0])
    for file in filter(Path.is_file, target.rglob("*")):
        # The metadata records the bucket's URL. To the tests, it is a bucket that has moved.
        content = file.read_bytes().replace((home / "bucket").as_uri().encode(), b"")
        assert bytes(home) not in content, f"{file} has a path of this machine"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        found = write(str(Path(sys.executable).with_name("barnabas")), Path(directory))
        keep(Path(directory), Path(sys.argv[1]))
    Path(sys.argv[1], "answers.json").write_text(json.dumps(found, indent=1) + "\n")
