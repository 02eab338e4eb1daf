"""docs/operate/hosts.md: one node grows to three, and brokers leave for good, without the loss of a record."""

import json
from contextlib import ExitStack

import pytest
from cryptography import x509

from tests.support.deploy import machines
from tests.support.deploy.machines import Machine, install_barnabas, scripts_under
from tests.support.hosts import network

pytestmark = pytest.mark.skipif((lacks := machines.missing() or network.missing()) is not None, reason=str(lacks))

NODES = [f"node-{number}.example" for number in (1, 2, 3, 4)]
ADMIN = "--command-config secure/client.properties"
[GROW] = scripts_under("Grow one node", "hosts.md")
REMOVE = scripts_under("Remove a broker", "hosts.md")[0].replace(".example", ".example --yes")


@pytest.fixture
def site(tmp_path):
    install_barnabas(tmp_path, from_wheel=False)
    with ExitStack() as ending:
        hosts = ending.enter_context(network.Network("desk", *NODES)).hosts
        desk = Machine(tmp_path, "desk", hosts["desk"].prefix, ending, reaches_others=True)
        nodes = [Machine(tmp_path, name, hosts[name].prefix, ending) for name in NODES]
        desk.run("barnabas secure init node-1.example --registry node-1.example; barnabas secure deploy")
        desk.run(f"until barnabas topic create orders --partitions 4 {ADMIN}; do sleep 1; done")
        desk.run(f"seq 100 | barnabas produce orders {ADMIN}")
        assert len(desk.run(f"barnabas consume orders --group shop {ADMIN}").split()) == 100
        yield desk, nodes


def shown(desk, command):
    return json.loads(desk.run(f"barnabas {command} --json {ADMIN} 2>/dev/null"))


def assert_whole(desk, brokers, voters):
    said = desk.run(
        f"until barnabas cluster elect-leaders {ADMIN} && barnabas doctor --between 0 {ADMIN}; do sleep 1; done"
    )
    assert "0 errors, 0 warnings" in said.splitlines()[-1]
    assert [it["id"] for it in shown(desk, "cluster describe")["brokers"]] == brokers
    assert sorted(it["id"] for it in shown(desk, "quorum describe")["replicas"] if it["role"] != "observer") == voters
    assert {it["replication_factor"] for it in shown(desk, "topic list --internal")} == {3}
    assert sorted(map(int, desk.run(f"barnabas consume orders {ADMIN}").split())) == [*range(1, 101)]


def test_one_node_grows_to_three_and_brokers_leave(site):
    desk, nodes = site
    desk.run(GROW)
    desk.run(f"barnabas topic create later {ADMIN}")
    assert_whole(desk, [1, 2, 3], [1, 2, 3])
    assert len({it["leader"] for it in shown(desk, "topic describe orders")[0]["partitions"]}) == 3
    assert "secure deploy node-1.example" in desk.run("barnabas secure remove --broker node-1.example --yes", status=2)

    desk.run(f"barnabas secure add node-4.example; barnabas secure deploy; barnabas broker add 4 --yes --wait {ADMIN}")
    serial = x509.load_pem_x509_certificate(desk.run("cat secure/node-4.example/node.pem").encode()).serial_number
    desk.run(REMOVE)
    assert f"{serial:X}" in desk.run(f"barnabas config describe broker default --json {ADMIN}")
    nodes[3].reboot()
    assert nodes[3].state() == "inactive"
    assert "node-4" not in desk.run("ls secure; cat secure/prometheus.yml")
    assert_whole(desk, [1, 2, 3], [1, 2, 3])


def test_brokers_become_controllers_and_a_dead_controller_moves_to_a_new_name(site):
    desk, nodes = site
    desk.run("barnabas secure add node-2.example node-3.example; barnabas secure deploy")
    desk.run(GROW)
    assert_whole(desk, [1, 2, 3], [1, 2, 3])

    desk.run("barnabas secure add node-4.example --controllers; barnabas secure deploy")
    nodes[1].power_off()
    assert "cannot be reached" in desk.run(REMOVE.replace("node-4", "node-2"))
    assert_whole(desk, [1, 3, 4], [1, 3, 4])
