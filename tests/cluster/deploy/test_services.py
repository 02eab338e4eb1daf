"""The services run with the commands, variables, files and addresses of the units, the compose file and the chart."""

from __future__ import annotations

import re
import shlex
import shutil
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from tests.support.cli.dev_harness import SECONDS
from tests.support.deploy.chart import SERVICES, WITH_SERVICES, of_kind, render
from tests.support.deploy.container import FILES, ROOT, missing
from tests.support.deploy.site import HEALTHCHECK, Site

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif((lacks := missing()) is not None, reason=str(lacks)),
    pytest.mark.skipif(shutil.which("ip") is None, reason="needs iproute2"),
]

SYSTEMD = ROOT / "deploy" / "systemd"
APPLICATION = """
from barnabas.streams import App

app = App("shop", "127.0.0.1:1")
app.stream("orders", value=bytes).group_by(lambda order: "all").count(name="orders").to("counts")
"""


@pytest.fixture
def ending() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


@pytest.mark.costly
def test_the_compose_file(tmp_path: Path, ending: ExitStack) -> None:
    file = yaml.safe_load((FILES / "compose.yml").read_text())
    plain = [name for name, each in file["services"].items() if "profiles" not in each]
    assert plain == ["node-1", "node-2", "node-3"]
    site = Site(tmp_path, ending, 19092, plain, SERVICES)
    volumes = {name: site.folder() for name in file["volumes"]}

    def start(name: str):
        service = file["services"][name]
        named = (f"{each}:rw".split(":") for each in service["volumes"])
        mounts = [(volumes[volume], target, mode) for volume, target, mode, *_ in named]
        mounts += [(site.folder(), target, "rw") for target in service.get("tmpfs", [])]
        variables = {key: text.replace("$$", "$") for key, text in service.get("environment", {}).items()}
        return site.start(name, shlex.split(service["command"].replace("$$", "$")), variables, mounts)

    assert start("users").process.wait(SECONDS) == 0
    [password] = re.findall(r"admin: (.*)", (volumes["users"] / "users").read_text())
    assert start("users").process.wait(SECONDS) == 0  # each `up` runs it, and the password must stay
    urls = {}
    for name, container in {name: start(name) for name in SERVICES}.items():
        site.logs[name].wait_for("ready: ")
        checked = container.run(*HEALTHCHECK)
        assert checked.returncode == 0, checked
        [(host, _, port)] = (each.split(":") for each in file["services"][name]["ports"])
        assert host == "127.0.0.1"
        urls[name] = f"http://{site.addresses[name]}:{port}"
    site.tour(urls, password)
    for name in reversed(SERVICES):
        site.stop(name)


@pytest.mark.costly
def test_the_chart(tmp_path: Path, ending: ExitStack) -> None:
    objects = render("brokers.replicas=1", *WITH_SERVICES)
    deployments = of_kind(objects, "Deployment")
    site = Site(tmp_path, ending, 9092, ["kafka-barnabas"], [*deployments])
    secrets = {"logins": {"users": "admin: first\nservices: second\n"}}

    def files(volume: dict) -> dict[str, str]:
        if "configMap" in volume:
            return of_kind(objects, "ConfigMap")[volume["configMap"]["name"]]["data"]
        return secrets[volume["secret"]["secretName"]] if "secret" in volume else volume["emptyDir"]

    urls, probes = {}, []
    for name, deployment in deployments.items():
        pod = deployment["spec"]["template"]["spec"]
        [container] = pod["containers"]
        volumes = {each["name"]: site.folder(files(each)) for each in pod["volumes"]}
        mounts = [
            (volumes[each["name"]], each["mountPath"], "ro" if each.get("readOnly") else "rw")
            for each in container["volumeMounts"]
        ]
        facts = {"status.podIP": site.addresses[name]}
        variables = {
            each["name"]: facts[each["valueFrom"]["fieldRef"]["fieldPath"]] for each in container.get("env", [])
        }
        command = container["command"] + container.get("args", [])
        for variable, value in variables.items():
            command = [word.replace(f"$({variable})", value) for word in command]
        site.start(name, command, variables, mounts)
        ports = {each["name"]: each["containerPort"] for each in container["ports"]}
        asked = (container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness"))
        probes += [f"http://{site.addresses[name]}:{ports[each['port']]}{each['path']}" for each in asked]
        urls[container["name"]] = f"http://{name}:{of_kind(objects, 'Service')[name]['spec']['ports'][0]['port']}"
    for name in deployments:
        site.logs[name].wait_for("ready: ")
    site.tour(urls, "first", probes)
    for name in reversed(deployments):
        site.stop(name)


@pytest.mark.costly
def test_the_charts_registry_keeps_no_schema_on_too_few_brokers(tmp_path: Path, ending: ExitStack) -> None:
    """In a new release, it may start when only the first of three brokers is there."""
    files = of_kind(render(*WITH_SERVICES), "ConfigMap")["kafka-barnabas-registry"]["data"]
    site = Site(tmp_path, ending, 9092, ["kafka-barnabas"], ["registry"], replicas=3)
    mounts = [(site.folder({**files, "users": "admin: first"}), "/etc/kafka/secrets", "ro")]
    site.start("registry", ["barnabas", "registry", "--config", "/etc/kafka/secrets/registry.properties"], {}, mounts)
    site.logs["registry"].wait_for("INVALID_REPLICATION_FACTOR")


def start_unit(site: Site, name: str, variables: dict[str, str], folders: dict[str, Path]) -> None:
    """As with ProtectSystem=strict, it can write only to its state directory and its /tmp."""
    kind, at, instance = name.partition("@")
    text = (SYSTEMD / f"barnabas-{kind}{at}.service").read_text().replace("%i", instance)
    unit = dict(re.findall(r"^(\w+)=(.*)$", text, re.M))
    variables = dict(re.findall(r"^Environment=(\w+)=(.*)$", text, re.M)) | variables
    command = shlex.split(re.sub(r"\$\{?(\w+)\}?", lambda found: variables[found[1]], unit["ExecStart"]))
    mounts = [(source, target, "ro") for target, source in folders.items()]
    if unit["PrivateTmp"] == "yes":
        mounts.append((site.folder(), "/tmp", "rw"))
    if "StateDirectory" in unit:
        mounts.append((site.folder(), f"/var/lib/{unit['StateDirectory']}", "rw"))
    site.start(name, command, variables, mounts, unit.get("WorkingDirectory", "/"))


@pytest.mark.costly
def test_the_units(tmp_path: Path, ending: ExitStack, monkeypatch: pytest.MonkeyPatch) -> None:
    site = Site(tmp_path, ending, 9092)
    run = site.folder()
    monkeypatch.chdir(run)  # a socket's path must be short
    channels, urls, probes = {}, {}, []
    for name in SERVICES:
        channels[name] = ending.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        channels[name].bind(name)
        channels[name].settimeout(SECONDS)
        (run / name).chmod(0o666)
        start_unit(site, name, {"NOTIFY_SOCKET": f"/run/{name}"}, {"/etc/barnabas": SYSTEMD, "/run": run})
    for name in SERVICES:
        urls[name] = site.logs[name].wait_for("ready: ").rpartition("=")[2]
        while b"READY=1" not in channels[name].recv(4096):
            pass
        [pages] = re.findall(r"^http.listener=(.*)", (SYSTEMD / f"{name}.properties").read_text(), re.M)
        probes.append(f"http://{pages}/health/ready")
    site.tour(urls, None, probes)
    sockets = (line.split() for line in Path(f"/proc/{site.node.pid}/net/tcp").read_text().splitlines())
    listening = (each[1].split(":") for each in sockets if each[3] == "0A")
    assert {int(port, 16) for host, port in listening if host != "0100007F"} <= {9092, 9292}  # the node's
    for name in reversed(SERVICES):
        site.stop(name)

    assert site.node.run("barnabas", "topic", "create", "counts").returncode == 0
    code = {"/opt/barnabas-streams/shop": site.folder({"shop.py": APPLICATION})}
    start_unit(site, "streams@shop", {"OPTIONS": "--bootstrap 127.0.0.1:9092"}, code)
    counted = site.node.run("timeout", str(SECONDS), "barnabas", "consume", "counts", "--follow", "--max-records", "1")
    assert counted.stdout.split()[-1:] == ["1"], (counted, site.logs["streams@shop"].so_far())
    site.stop("streams@shop")
