"""docs/operate/production.md, from a wheel: its scripts make a cluster with all services, and nobody edits a file."""

from __future__ import annotations

import json
import re
import shlex
from contextlib import ExitStack

import pytest

from barnabas.protocol.records.loops import COMPILED
from tests.support.deploy import machines
from tests.support.deploy.machines import ROOT, Machine, install_barnabas, scripts_under
from tests.support.hosts import network
from tests.support.waiting import eventually

pytestmark = pytest.mark.skipif((lacks := machines.missing() or network.missing()) is not None, reason=str(lacks))

NODES = [f"node-{number}.example" for number in (1, 2, 3, 4)]
ADMIN = 'admin="--command-config secure/client.properties"\n'
USER = f"/opt/barnabas/bin/python -P {ROOT}/tests/support/deploy/production_user.py"
DEPLOY = "barnabas secure deploy"
"""These hosts have Barnabas already. `test_lost_site.py` runs the page's line, with its package."""
ONE_CONTROLLER, ONE_CONTROLLER_AND_REPLICA = 1, 2
"""The notes that `doctor` has for a single node."""
LATER = "shop.wakes --command-config secure/client-anna.properties"
PASSWORD = 'a "hard" one\\, with=signs:'


@pytest.mark.one_in(1)
def test_the_page(tmp_path):
    install_barnabas(tmp_path, from_wheel=True)
    with ExitStack() as ending:
        hosts = ending.enter_context(network.Network("desk", *NODES)).hosts
        desk = Machine(tmp_path, "desk", hosts["desk"].prefix, ending, reaches_others=True)
        nodes = [Machine(tmp_path, name, hosts[name].prefix, ending) for name in NODES]
        changes = (rotate_under_load, grow, rotate_a_service, rotate_the_forwarder, renew)
        for step in (set_up, use, send_later, repeat, *changes):
            print(step.__name__, flush=True)
            step(desk, nodes)


def healthy(desk, notes=0):
    said = desk.run(scripts_under("Install each host")[1])
    assert re.findall(r"0 errors, 0 warnings, (\d+) note", said.splitlines()[-1]) == [str(notes + (not COMPILED))], said
    return said


def set_up(desk, nodes):
    desk.run(*scripts_under("Write the cluster's files"))
    desk.run(DEPLOY)
    said = healthy(desk)
    assert all(f"https://node-3.example:{port}" in said for port in (8080, 8081, 8082, 8083, 8088)), said
    for node in nodes[:3]:
        assert node.run("systemd-analyze verify --man=no /etc/systemd/system/multi-user.target.wants/barnabas*") == ""
    roles = ("registry", "connect", "sql", "console", "bridge", "forwarder")
    users = {"barnabas", *(f"barnabas-{role}" for role in roles)}
    assert nodes[2].processes().keys() == users
    for user in users:
        part = user.partition("-")[2]
        own = {f"{part or 'server'}.properties", f"{part or 'node'}.pem", "authority.pem"} - {"forwarder.pem"}
        assert set(nodes[2].run(f"cd /etc/barnabas; runuser -u {user} -- find * -readable").split()) == own


def use_as_anna(desk, own_host):
    add, work = scripts_under("Add a user")
    for line in add.splitlines()[1:]:
        desk.run(ADMIN + line, f"{PASSWORD}\n")
    assert "shop.orders-value" in desk.run(work)
    desk.run(f"{USER} tour totals {own_host}")


def use(desk, nodes):
    use_as_anna(desk, "desk")
    assert len(desk.run(f"{USER} scrape").split()) == 8
    assert_three_replicas(desk)


def send_later(desk, nodes):
    assert "may send: User:anna" in desk.run(ADMIN + scripts_under("Allow delayed records")[0])
    desk.run(f"{ADMIN}barnabas topic create shop.wakes $admin; barnabas delayed enable shop.wakes --sender anna $admin")
    desk.run(f"echo wake | barnabas produce {LATER} --delay 1s")
    eventually(lambda: desk.run(f"barnabas consume {LATER}").split() == ["wake"])


def assert_three_replicas(desk):
    topics = json.loads(desk.run(f"{ADMIN}barnabas topic list --internal --json $admin"))
    assert {"_schemas", "connect-configs"} < {topic["name"] for topic in topics}
    assert {topic["replication_factor"] for topic in topics} == {3}, topics


def repeat(desk, nodes):
    before = [node.processes() for node in nodes]
    assert "write" not in desk.run(DEPLOY)
    assert [node.processes() for node in nodes] == before


def rotate_under_load(desk, nodes):
    """The recipe of users.md, for an application with two instances."""
    page = (ROOT / "docs" / "operate" / "users.md").read_text().split("## Rotate a password")[1]
    second, remove = re.findall(r"^```sh\n(.*?)^```$", page, re.DOTALL | re.MULTILINE)[:2]
    desk.run(f"{ADMIN}barnabas topic create shop.load --partitions 3 $admin; barnabas user set shop $admin", "one\n")
    desk.run(f"{ADMIN}barnabas acl allow shop --producer --consumer --topic shop.load --group shop.load $admin")
    desk.run("barnabas secure client shop", "one\n")
    running, counts = {}, {}

    def start(user, name):
        running[name] = ending.enter_context(desk.start(f"exec {USER} produce {user} {name}"))
        assert running[name].stdout.readline() == "sending\n", running[name].communicate()

    def stop(name):
        said, _ = running[name].communicate()
        assert running[name].returncode == 0, said
        counts[name] = int(said)

    with ExitStack() as ending:
        start("shop", "a")
        start("shop", "b")
        desk.run(f"{ADMIN}{second.strip()} $admin", "two\n")
        desk.run("barnabas secure client shop-2", "two\n")
        for name in "ab":
            stop(name)
            start("shop-2", f"{name}2")
        desk.run(ADMIN + remove.replace("\n", " --yes $admin\n"))
        assert "credentials" in desk.run("barnabas topic list --command-config secure/client-shop.properties", status=1)
        stop("a2")
        stop("b2")
    print("acknowledged:", counts)
    desk.run(f"{USER} consume shop-2 {shlex.quote(json.dumps(counts))}")


def grow(desk, nodes):
    before = nodes[2].processes()
    assert "files for node-4.example, node-3.example." in desk.run(*scripts_under("Add a broker or a service"))
    assert "https://node-4.example:8081" in healthy(desk)
    after = nodes[2].processes()
    untouched = {user for user in before if before[user] == after[user]}
    assert untouched == {"barnabas", "barnabas-forwarder", "barnabas-registry"}
    desk.run(ADMIN + scripts_under("Change a setting")[0])
    assert len(desk.run(f"{USER} scrape").split()) == 10


def rotate_a_service(desk, nodes):
    desk.run(ADMIN + scripts_under("Rotate a password")[0])
    users = {each["name"] for each in json.loads(desk.run(f"{ADMIN}barnabas user list --json $admin"))}
    assert {name for name in users if "connect" in name} == {"barnabas-connect-2"}
    healthy(desk)
    desk.run(f"{USER} tour later desk")


def rotate_the_forwarder(desk, nodes):
    desk.run("barnabas secure rotate forwarder")
    desk.run(DEPLOY)
    desk.run(f"{ADMIN}barnabas user remove barnabas-forwarder --yes $admin")
    desk.run(f"echo again | barnabas produce {LATER} --delay 1s")
    eventually(lambda: desk.run(f"barnabas consume {LATER}").split() == ["wake", "again"])


def renew(desk, nodes):
    def served():
        fetch = "import ssl; [print(repr(ssl.get_server_certificate(('node-3.example', p)))) for p in %s]"
        return set(desk.run(f'/opt/barnabas/bin/python -c "{fetch % [9092, 8080, 8081, 8083, 8088]}"').splitlines())

    before, old = nodes[2].processes(), served()
    desk.run(*scripts_under("Renew certificates"))
    eventually(lambda: not old & served())
    healthy(desk)
    assert nodes[2].processes() == before


def test_services_are_installed_before_the_last_broker(tmp_path):
    """Their topics still get three replicas. One host has no node, and runs a second Connect worker and SQL server."""
    install_barnabas(tmp_path, from_wheel=False)
    with ExitStack() as ending:
        hosts = ending.enter_context(network.Network("desk", *NODES)).hosts
        desk = Machine(tmp_path, "desk", hosts["desk"].prefix, ending, reaches_others=True)
        nodes = [Machine(tmp_path, name, hosts[name].prefix, ending) for name in NODES]
        desk.run(
            f"barnabas secure init {' '.join(NODES[:3])} --services {NODES[1]} --connect {NODES[3]} --sql {NODES[3]}"
        )
        desk.run(f"barnabas secure deploy {NODES[0]} {NODES[1]} {NODES[3]}")
        for node, role in ((nodes[1], "registry"), (nodes[3], "connect"), (nodes[3], "sql")):
            node.run(f"until journalctl -u barnabas-{role} | grep -q INVALID_REPLICATION_FACTOR; do sleep 1; done")
        desk.run(f"barnabas secure deploy {NODES[2]}")
        healthy(desk)
        use_as_anna(desk, "desk")
        assert_three_replicas(desk)


def test_a_service_joins_a_node_with_other_directories(tmp_path):
    install_barnabas(tmp_path, from_wheel=False)
    with ExitStack() as ending:
        edge = Machine(tmp_path, "edge.example", ["unshare", "--net"], ending)
        edge.run("barnabas secure init edge.example --config-dir /etc/kafka --data-dir /srv/disk/kafka")
        edge.run("barnabas secure install secure/edge.example")
        healthy(edge, ONE_CONTROLLER)
        node = edge.processes()["barnabas"]
        edge.run("barnabas secure init edge.example --config-dir /etc/kafka --data-dir /srv/disk/kafka --dir other")
        assert "belongs to node 1 of cluster" in edge.run("barnabas secure install other/edge.example", status=1)
        edge.run("cmp secure/edge.example/node.pem /etc/kafka/node.pem")
        edge.run("barnabas secure add --services edge.example; barnabas secure install secure/edge.example")
        assert "https://edge.example:8088" in healthy(edge, ONE_CONTROLLER_AND_REPLICA)
        assert edge.processes()["barnabas"] == node
        assert edge.run("systemd-analyze verify --man=no /etc/systemd/system/multi-user.target.wants/barnabas*") == ""
        use_as_anna(edge, "edge.example")
        edge.run("barnabas secure rotate registry; barnabas secure install secure/edge.example")
        edge.run(f"{ADMIN}barnabas user remove barnabas-registry --yes $admin")
        edge.run(f"{USER} tour later edge.example")
