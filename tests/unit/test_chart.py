"""The Helm chart: its objects are valid, its values are checked, and nodes accept the settings that it writes."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
import yaml

from barnabas.runtime.settings.settings import Settings
from barnabas.server.startup.node_checks import check_node
from tests.support.deploy.chart import CHART, CLUSTER_ID, SERVICES, WITH_SERVICES, ZONE, helm, of_kind, pods, render

OUTSIDE = ["outside.enabled=true", "outside.type=NodePort", "outside.host=example.com", "outside.port=3109$(INDEX)"]
VARIANTS = {
    "default": [],
    "small": ["brokers.replicas=1", "controllers.replicas=1", "brokers.antiAffinity=preferred"],
    "outside": OUTSIDE,
    "services": [*WITH_SERVICES, "connect.envFromSecrets={db}", "sql.nodeSelector.disk=ssd"],
    "classes": ["brokers.storage.className=fast", "brokers.nodeSelector.disk=ssd", "brokers.podAnnotations.a=b"],
}


@pytest.fixture(scope="module", params=VARIANTS)
def objects(request: pytest.FixtureRequest) -> list[dict[str, Any]]:
    return render(*VARIANTS[request.param])


@pytest.mark.costly
@pytest.mark.long
def test_kubernetes_knows_every_field(objects: list[dict[str, Any]]) -> None:
    import kubernetes_validate  # `make test` lacks it

    for each in objects:
        kubernetes_validate.validate(each, "1.35", strict=True)


def test_nodes_accept_their_settings(objects: list[dict[str, Any]], tmp_path: Path) -> None:
    ids = set()
    for pod in pods(objects):
        file = tmp_path / pod.name
        file.write_text(pod.files["server.properties"])
        settings = Settings.load(file, environment=pod.variables, with_kafka_variables=True)
        [role] = settings.list("process.roles")
        check_node(settings, role)
        assert settings.ignored == []
        assert settings.str("barnabas.cluster.id") == CLUSTER_ID
        assert role == "controller" or settings.str("broker.rack") == ZONE
        assert role == "controller" or settings.str("barnabas.host.id").startswith("machine-")
        ids.add(settings.int("node.id"))
    assert len(ids) == len([*pods(objects)])


def test_nodes_find_each_other(objects: list[dict[str, Any]]) -> None:
    """The names in the settings are those that Kubernetes gives to the pods, also before they are ready."""
    services = of_kind(objects, "Service")
    names = {
        f"{pod.name}.{service}.shop.svc.cluster.local"
        for service, each in services.items()
        if each["spec"].get("clusterIP") == "None" and each["spec"]["publishNotReadyAddresses"]
        for pod in pods(objects)
        if pod.name.startswith(service)
    }
    used = set(re.findall(r"[\w.-]+\.cluster\.local", str([*pods(objects)])))
    assert used == names


def test_each_broker_has_its_address_outside() -> None:
    objects = render(*OUTSIDE)
    ports = [
        port["nodePort"]
        for each in of_kind(objects, "Service").values()
        for port in each["spec"]["ports"]
        if "nodePort" in port
    ]
    told = [pod.variables["BARNABAS_ADVERTISED_LISTENERS"].rpartition(",")[2] for pod in pods(objects)]
    assert ports == [31090, 31091, 31092]
    assert told[-3:] == [f"OUTSIDE://example.com:{port}" for port in ports]


def test_settings_of_the_user_count() -> None:
    given = ["settings.log\\.retention\\.bytes=10000000000", "brokers.settings.auto\\.create\\.topics\\.enable=false"]
    objects = render(
        *given, "settings.auto\\.create\\.topics\\.enable=true", "settings.log\\.cleaner\\.min\\.cleanable\\.ratio=0.25"
    )
    broker = of_kind(objects, "ConfigMap")["kafka-barnabas-broker"]["data"]["server.properties"].splitlines()
    assert {"log.retention.bytes=10000000000", "auto.create.topics.enable=false"} <= set(broker)
    assert "log.cleaner.min.cleanable.ratio=0.25" in broker


def test_disks_grow() -> None:
    """The claims change, and the stateful set does not: Kubernetes would refuse that."""
    before, after = render(), render("brokers.storage.size=200Gi")
    assert of_kind(before, "StatefulSet") == of_kind(after, "StatefulSet")
    claim = of_kind(after, "PersistentVolumeClaim")["data-kafka-barnabas-broker-0"]
    assert claim["spec"]["resources"]["requests"]["storage"] == "200Gi"


@pytest.mark.parametrize(
    ("value", "complaint"),
    [
        ("clusterId=", "barnabas format --random-cluster-id"),
        ("controllers.replicas=2", "replicas"),
        ("registry.enabled=true", "set usersSecret"),
        ("console.replicas=2", "replicas"),
        ("brokers.replica=3", "replica"),
        ("brokers.storage.size=much", "size"),
    ],
)
def test_mistakes_are_named(value: str, complaint: str) -> None:
    done = helm("template", "kafka", str(CHART), "--set", f"clusterId={CLUSTER_ID}", "--set", value)
    assert done.returncode != 0
    assert complaint in done.stderr


def test_only_brokers_get_the_keys_of_a_bucket() -> None:
    objects = render("brokers.envFromSecrets={bucket-keys}", "brokers.serviceAccountName=uploader")
    specs = [each["spec"]["template"]["spec"] for each in of_kind(objects, "StatefulSet").values()]
    assert {
        spec["containers"][0]["name"]: (spec.get("serviceAccountName"), spec["containers"][0].get("envFrom"))
        for spec in specs
    } == {
        "broker": ("uploader", [{"secretRef": {"name": "bucket-keys"}}]),
        "controller": ("default", None),
    }


def test_helm_finds_nothing_to_complain_about() -> None:
    done = helm("lint", "--strict", str(CHART), "--set", f"clusterId={CLUSTER_ID}")
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_value_is_explained() -> None:
    """The schema knows all values of the file, and the file shows all that the schema knows."""
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    schema = yaml.safe_load((CHART / "values.schema.json").read_text())
    assert values.keys() == schema["properties"].keys() - {"global"}
    for name in ("image", "controllers", "brokers", "outside"):
        assert values[name].keys() == schema["properties"][name]["properties"].keys()
    assert values["connect"].keys() == schema["definitions"]["service"]["properties"].keys()


def test_services_restart_no_node() -> None:
    before, after = render(), render(*WITH_SERVICES)
    assert [each for each in before if each not in after] == []
    assert of_kind(before, "Deployment") == {}
    assert render("usersSecret=null", *(f"{name}=null" for name in SERVICES)) == before  # as with --reuse-values


def test_a_service_knows_only_the_enabled_ones() -> None:
    objects = render(*WITH_SERVICES, "registry.enabled=false", "sql.settings.ksql\\.internal\\.topic\\.replicas=2")
    files = of_kind(objects, "ConfigMap")
    assert "registry" not in str(files)
    assert "ksql.internal.topic.replicas=2" in files["kafka-barnabas-sql"]["data"]["sql.properties"].splitlines()


@pytest.mark.parametrize(
    ("release", "value", "source"),
    [
        ("1.28.0", "auto", "node"),
        ("v1.34.2-eks-1", "null", "node"),
        ("v1.35.0-gke.1", "null", "pod"),
        ("1.37.0", "node", "node"),
        ("1.34.0", "none", None),
    ],
)
def test_brokers_find_their_zone_on_every_release(release: str, value: str, source: str | None) -> None:
    objects = render(f"brokers.zoneFrom={value}", release=release)
    spec = of_kind(objects, "StatefulSet")["kafka-barnabas-broker"]["spec"]["template"]["spec"]
    assert ("BARNABAS_BROKER_RACK" in str(spec)) == (source == "pod")
    assert ("initContainers" in spec) == bool(of_kind(objects, "ClusterRole")) == (source == "node")


@pytest.mark.parametrize(
    ("role", "prefix"), [("connect", "schema.registry"), ("sql", "ksql.schema.registry"), ("bridge", "schema.registry")]
)
def test_the_login_survives_other_providers_and_goes_to_no_other_registry(role: str, prefix: str) -> None:
    def settings_with(line: str) -> dict[str, str]:
        files = of_kind(render(*WITH_SERVICES, f"{role}.settings." + line.replace(".", "\\.")), "ConfigMap")
        return dict(each.split("=") for each in files[f"kafka-barnabas-{role}"]["data"][f"{role}.properties"].split())

    settings, login = settings_with("config.providers=env"), f"{prefix}.basic.auth.user.info"
    login = "basic.auth.user.info" if role == "bridge" else login
    assert settings["config.providers"] == "env,chart"
    assert settings[login].startswith("services:${chart:")
    assert login not in settings_with(f"{prefix}.url=http://elsewhere")


def test_a_pod_runs_one_broker() -> None:
    done = helm("template", str(CHART), "--set", rf"clusterId={CLUSTER_ID},brokers.settings.barnabas\.cores=2")
    assert "a pod runs one broker" in done.stderr


def test_services_roll_without_a_spare_pod_if_told_so() -> None:
    found = [each for each in render(*WITH_SERVICES, "sql.maxUnavailable=1") if each["kind"] == "Deployment"]
    assert sorted(each["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"] for each in found) == [0, 0, 0, 0, 1]


@pytest.mark.parametrize(("values", "kind"), [([], "preferred"), (["requireZones=true"], "required")])
def test_nodes_avoid_hosts_without_a_zone(values: list[str], kind: str) -> None:
    specs = [each["spec"]["template"]["spec"] for each in render(*values) if each["kind"] == "StatefulSet"]
    assert [[*x["affinity"]["nodeAffinity"]] for x in specs] == [[f"{kind}DuringSchedulingIgnoredDuringExecution"]] * 2
