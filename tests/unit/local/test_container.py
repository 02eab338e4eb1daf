"""The settings with which a container starts a node, as in Apache Kafka's image."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml
from docgen import DOCS

from barnabas.cli.kafka_tools.command import PROGRAMS
from barnabas.local.container.defaults import defaults, settings_file
from barnabas.local.container.program import health_address
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.settings.roles import parts_of
from barnabas.server.startup.node_checks import check_node
from tests.support.deploy.docker_lines import docker_lines

CONTAINER = Path(__file__).parents[3] / "deploy" / "container"
APACHES_ID = "5L6g3nShT-eMCtK--X86sw"


def filled_in(**variables: str) -> dict[str, str]:
    """What the image adds to these variables."""
    settings = Settings.load(None, environment=variables, with_kafka_variables=True)
    return dict(pair.split("=", 1) for pair in defaults(settings, {}))


def test_the_file_counts_below_variables_and_the_default_only_alone(tmp_path: Path) -> None:
    mounted, default = tmp_path / "mounted", tmp_path / "default"
    assert settings_file({"KAFKA_HEAP_OPTS": "-Xmx1g", "CLUSTER_ID": "a"}, mounted, default) == default
    assert settings_file({"KAFKA_NODE_ID": "1"}, mounted, default) is None
    mounted.touch()
    assert settings_file({"KAFKA_NODE_ID": "1"}, mounted, default) == mounted


def test_new_directories_are_formatted(tmp_path: Path) -> None:
    here = {"KAFKA_LOG_DIRS": str(tmp_path)}
    assert filled_in(**here)["barnabas.cluster.id"] == APACHES_ID
    assert "barnabas.cluster.id" not in filled_in(**here, CLUSTER_ID="mine")
    assert filled_in(**here, CLUSTER_ID="mine")["barnabas.auto.format"] == "true"
    (tmp_path / "meta.properties").touch()
    assert "barnabas.auto.format" not in filled_in(**here)


def test_listeners_follow_from_what_is_advertised() -> None:
    told = "PLAINTEXT://broker:9092,OUTSIDE://[::1]:19092"
    assert filled_in(KAFKA_ADVERTISED_LISTENERS=told)["listeners"] == "PLAINTEXT://0.0.0.0:9092,OUTSIDE://0.0.0.0:19092"
    assert "listeners" not in filled_in(KAFKA_ADVERTISED_LISTENERS=told, KAFKA_LISTENERS="PLAINTEXT://:9092")


def test_a_broker_with_its_own_zookeeper_gets_a_controller() -> None:
    """With one elsewhere, it may have company, and must not begin a cluster of its own."""
    broker = {"KAFKA_BROKER_ID": "3", "KAFKA_LISTENERS": "PLAINTEXT://:9092"}
    added = filled_in(**broker, KAFKA_ZOOKEEPER_CONNECT="localhost:2181")
    assert added["process.roles"] == "broker,controller"
    assert added["controller.quorum.voters"].startswith("3@localhost:")
    with pytest.raises(SettingsError, match="ZooKeeper"):
        filled_in(**broker, KAFKA_ZOOKEEPER_CONNECT="zookeeper:2181")


def test_the_default_file_and_the_compose_files_are_accepted(tmp_path: Path) -> None:
    [of_manual] = re.findall(r"```yaml\n(services:.*?)```", (DOCS / "operate" / "containers.md").read_text(), re.DOTALL)
    files = (CONTAINER / "compose.yml").read_text(), of_manual
    services = [service for file in files for service in yaml.safe_load(file)["services"].values()]
    given = [Settings.load(CONTAINER / "etc" / "docker" / "server.properties")]
    for service in (each for each in services if "profiles" not in each):
        variables = {name: str(value) for name, value in service["environment"].items()}
        given.append(Settings.load(None, environment=variables, with_kafka_variables=True))
    for settings in given:
        whole = settings.changed(dict(pair.split("=", 1) for pair in defaults(settings, {})))
        assert whole.ignored == []
        for role, part in parts_of(whole).items():
            check_node(part, role)


def test_compose_publishes_every_port_on_loopback_by_default() -> None:
    services = yaml.safe_load((CONTAINER / "compose.yml").read_text())["services"]
    ports = [re.sub(r"\$\{\w+:-(.*?)}", r"\1", port) for each in services.values() for port in each.get("ports", ())]
    assert {port.split(":")[0] for port in ports} == {"127.0.0.1"}


@pytest.mark.parametrize("line", docker_lines("run"), ids=lambda line: line.split()[2])
def test_the_manuals_lines_give_a_node_that_needs_no_other(line: str, tmp_path: Path) -> None:
    variables = dict(re.findall(r"--env (\w+)=(\S+)", line))
    file = settings_file(variables, tmp_path / "absent", CONTAINER / "etc" / "docker" / "server.properties")
    settings = Settings.load(file, environment=variables, with_kafka_variables=True)
    whole = settings.changed(dict(pair.split("=", 1) for pair in defaults(settings, {})))
    assert whole.ignored == []
    for role, part in parts_of(whole).items():
        check_node(part, role)
    assert not whole.is_set("offsets.topic.replication.factor")


def test_the_image_has_each_program_by_both_names() -> None:
    links = {path.name for path in (CONTAINER / "kafka" / "bin").iterdir() if path.is_symlink()}
    assert links == {*PROGRAMS, *(f"{name}.sh" for name in PROGRAMS)}


@pytest.mark.parametrize("name", ["run", "configure", "ensure"])
def test_scripts_can_be_run(name: str) -> None:
    assert (CONTAINER / "etc" / "docker" / name).stat().st_mode & 0o111


def test_a_controller_is_where_its_voters_say() -> None:
    """Compose files listen at 0.0.0.0, and advertise only what is for clients."""
    node = {"KAFKA_NODE_ID": "2", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER"}
    node |= {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@one:9093,2@two:9093", "KAFKA_PROCESS_ROLES": "broker,controller"}
    both = {**node, "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://0.0.0.0:9093"}
    assert filled_in(**both)["advertised.listeners"] == "PLAINTEXT://:9092,CONTROLLER://two:9093"
    told = filled_in(**both, KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://two:9092")
    assert told["advertised.listeners"] == "PLAINTEXT://two:9092,CONTROLLER://two:9093"
    assert "advertised.listeners" not in filled_in(**both | {"KAFKA_NODE_ID": "3"})


@pytest.mark.parametrize("prefix", ["KAFKA", "BARNABAS", "BARNABAS_SQL", "BARNABAS_REGISTRY"])
def test_the_health_check_follows_the_listener(prefix: str) -> None:
    assert health_address({"KAFKA_NODE_ID": "1", f"{prefix}_HTTP_LISTENER": "0.0.0.0:9293"}) == "0.0.0.0:9293"
