"""The manual's topics, users, services, connectors and links under the installed operator, and 1,000 topics."""

import base64
import json
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml

from barnabas.kube.api.objects import key_of, type_of
from barnabas.kube.topics.reconciler import Topics
from tests.support.kube.control_plane import ROOT, path_of
from tests.support.kube.entities import LISTENER, acls, resource, secret, verdict
from tests.support.kube.installed import COMMAND, OPERATOR, condition

pytestmark = pytest.mark.proof
ONE_NODE = {"replicas": 1, "storage": {"size": "1Gi"}, "config": {"offsets.topic.num.partitions": 1}}
REQUEST = """
import ssl, sys, urllib.request as http
url, trusted, login, body = sys.argv[1:]
request = http.Request(url, body.encode() or None, {"Authorization": login, "Content-Type": "application/json"})
try:
    print(http.urlopen(request, context=ssl.create_default_context(cadata=trusted)).read().decode())
except http.HTTPError as error:
    print(error.code, error.read())
"""


def examples(page):
    blocks = re.findall(r"```yaml\n(.*?)```", (ROOT / f"docs/kubernetes/{page}.md").read_text(), re.DOTALL)
    return [item for block in blocks for item in yaml.safe_load_all(block)]


def apply(shop, *items):
    shop.plane.apply(*items)
    for item in items:
        place = type_of(item).plural, key_of(item).name, key_of(item).namespace or "default"
        shop.until(lambda place=place: is_ready(shop.plane.get(*place)), f"{place} is ready")


def is_ready(item):
    return verdict(item) and condition(item)["status"] == "True"


def inside(shop, *command, given=""):
    environment = shop.kubelet.environment | {"HOME": str(shop.plane.directory)}
    return subprocess.run(command, env=environment, input=given, text=True, capture_output=True)


def produce(shop, user, topic, text):
    (file := shop.plane.directory / "user.properties").write_text(shop.secret(user)["client.properties"])
    return inside(shop, COMMAND, "produce", topic, "--command-config", file, given=text)


@pytest.fixture(scope="module", autouse=True)
def _cluster(shop):
    mutual = LISTENER | {"name": "mutual", "port": 9094, "authentication": {"type": "tls"}}
    kafka = ONE_NODE | {"listeners": [LISTENER, mutual], "authorization": {"type": "simple"}}
    [orders] = examples("topics")
    orders["spec"]["replicas"] = 1
    apply(shop, resource("Kafka", "shop", kafka=kafka, **examples("namespaces")[0]["spec"]), orders, *examples("users"))
    yield
    assert shop.forbidden() == []


def test_a_secret_is_all_that_a_client_needs(shop):
    shop.plane.kubectl("create", "namespace", "team-a")
    carl = resource("KafkaUser", "carl", authentication={"type": "tls"}, authorization=acls("topic orders Write"))
    guest = resource("KafkaUser", "team-a.app", "team-a", authentication={"type": "scram-sha-512"})
    apply(shop, carl, guest, examples("namespaces")[1])
    for user in "billing", "carl":
        assert (done := produce(shop, user, "orders", "book")).returncode == 0, done.stderr
        assert produce(shop, user, "team-a.orders", "book").returncode == 1
    shop.plane.kubectl("delete", "namespace", "team-a")
    assert "team-a.orders" in str(shop.ask("topic", "list"))
    assert "team-a.app" not in str(shop.ask("user", "list"))


def test_a_connector_runs(shop):
    apply(shop, *examples("connect"))
    produce(shop, "billing", "orders", "for-the-sink")
    [worker] = (pod for pod in shop.kubelet.pods if pod.name.startswith("pipes-connect"))
    shop.until(lambda: "for-the-sink" in worker.log.read_text(), "the sink prints the record")
    url = shop.plane.get("kafkaconnects", "pipes")["status"]["url"]
    login = b"Basic " + base64.b64encode(f"pipes:{shop.secret('pipes')['password']}".encode())
    done = inside(shop, sys.executable, "-c", REQUEST, url, shop.secret("pipes-connect-api-cert")["ca.crt"], login, "")
    assert url.startswith("https:")
    assert "applies_acls" in done.stdout, done.stderr


def test_the_services_work_together(shop):
    login = {"type": "scram-sha-512"}
    apply(shop, resource("KafkaUser", "anna", authentication=login, authorization=acls("topic * All")))
    password, trusted = map(shop.secret("anna").get, ("password", "cluster-ca.crt"))
    shop.plane.apply(secret("registry-users", {"users": f"anna: {password}", "permissions": "anna: all *"}))
    shop.change(**examples("services")[0]["spec"])
    shop.settle()

    def ask(service, path, body="", login=f"anna:{password}"):
        url = condition(shop.plane.get("kafkas", "shop"), f"{service}Ready")["message"] + path
        done = inside(
            shop, sys.executable, "-c", REQUEST, url, trusted, b"Basic " + base64.b64encode(login.encode()), body
        )
        return done.stdout + done.stderr

    statements = """
        CREATE STREAM sales (k STRING KEY, n INT) WITH (kafka_topic='sales', partitions=1, value_format='AVRO');
        CREATE TABLE totals AS SELECT k, SUM(n) AS total FROM sales GROUP BY k;
        INSERT INTO sales VALUES ('a', 424242);
    """
    assert (answer := ask("Sql", "/ksql", json.dumps({"ksql": statements}))).startswith("["), answer
    pull = json.dumps({"ksql": "SELECT * FROM totals WHERE k = 'a';"})
    shop.until(lambda: "424242" in ask("Sql", "/query", pull), "the query has run")
    assert "sales-value" in ask("SchemaRegistry", "/subjects")
    assert ask("SchemaRegistry", "/subjects", login="anna:wrong").startswith("401")
    assert ask("Sql", "/query", pull, login="anna:wrong").startswith("401")
    assert 'type="password"' in ask("Console", "/")


def test_a_link_copies_another_cluster(shop):
    listeners = [{"name": "plain", "port": 9092, "type": "internal", "tls": False}]
    old = resource("Kafka", "old", cluster="old", kafka=ONE_NODE | {"listeners": listeners})
    apply(shop, old, resource("KafkaTopic", "payments", cluster="old"))
    apply(shop, *examples("mirrors"))
    assert "payments" in str(shop.ask("topic", "list"))


def test_1000_topics_take_little_memory_and_no_writes_at_rest(shop):
    """The resources of the tests above are still there."""
    began = time.monotonic()
    for number in range(1000):
        item = resource("KafkaTopic", f"many-{number}", partitions=1, replicas=1, config={"retention.ms": 86400000})
        item["metadata"]["annotations"] = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(item)}
        shop.plane.request("POST", path_of("kafkatopics"), item)
    shop.settle()
    seconds = time.monotonic() - began
    assert len(set(re.findall(r"many-\d+", str(shop.ask("topic", "list"))))) == 1000
    [pod] = (each for each in shop.kubelet.pods if each.namespace == OPERATOR)

    def peak():
        return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pod.process.pid}/status").read_text())[1]) * 1024 / 1e6

    seen = len(shop.requests())
    time.sleep(Topics.interval + 10)  # the span that is measured: it has a look at each resource
    peaks = [peak()]
    shop.kill_operator()
    shop.until(lambda: pod.log.read_text().count("operator ready") == 2, "the next operator leads")
    time.sleep(30)
    peaks.append(peak())
    requests = [each for each in shop.requests()[seen:] if "/leases" not in each["requestURI"]]
    print(
        f"ready after {seconds:.0f} s; peaks of {peaks[0]:.0f} and {peaks[1]:.0f} MB; {len(requests)} requests at rest"
    )
    assert [each["requestURI"] for each in requests if each["verb"] not in ("get", "list", "watch")] == []
    assert requests
    assert max(peaks) <= 100
