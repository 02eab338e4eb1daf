"""The production guide's cluster raises no alert and sends no message while it is healthy, and does when it is not.

Prometheus has the files of `secure init` with their real `for:`, and only scrapes more often. So that a long `for:`
hides nothing, no alert may even be pending once an operation is over.
"""

from __future__ import annotations

import json
import shlex
from contextlib import ExitStack

import pytest

from tests.support.deploy import machines
from tests.support.deploy.machines import ROOT, Machine, install_barnabas
from tests.support.deploy.prometheus import OF_BUSY_MACHINES
from tests.support.hosts import network
from tests.support.waiting import eventually
from tests.support.webhook import findings_in

pytestmark = pytest.mark.skipif((lacks := machines.missing() or network.missing()) is not None, reason=str(lacks))

NODES = [f"node-{number}.example" for number in (1, 2, 3, 4)]
ADMIN = "--command-config secure/client.properties"
PYTHON = "/opt/barnabas/bin/python -P"
OF_THIS_MACHINE = {*OF_BUSY_MACHINES, "BarnabasDiskFillsUp"}
IGNORED = "notify.ignore=disk-fills-up,event-loop-busy,slow-metadata,slow-produce"
"""The findings of those alerts."""


@pytest.fixture
def site(tmp_path):
    install_barnabas(tmp_path, from_wheel=False)
    with ExitStack() as ending:
        hosts = ending.enter_context(network.Network("desk", *NODES)).hosts
        desk = Machine(tmp_path, "desk", hosts["desk"].prefix, ending, reaches_others=True)
        nodes = [Machine(tmp_path, name, hosts[name].prefix, ending) for name in NODES]
        desk.run(f"barnabas secure init {' '.join(NODES[:3])} --services {NODES[2]} --notify http://desk:8000/hook")
        install(desk, NODES[:3])
        yield desk, nodes, hosts


def install(desk, names):
    for name in names:
        desk.run(f'scp -rp secure/{name} {name}:; ssh -t {name} "sudo barnabas secure install {name} && rm -r {name}"')
    healthy(desk)


def healthy(desk):
    desk.run(f"until barnabas cluster elect-leaders {ADMIN} && barnabas doctor --between 0 {ADMIN}; do sleep 1; done")


def query(desk, expression):
    said = desk.run(
        f"promtool query instant -o json http://127.0.0.1:9090 {shlex.quote(expression)} 2> /dev/null || echo []"
    )
    return json.loads(said)


def alerts(desk, expression="ALERTS"):
    return {each["metric"]["alertname"] for each in query(desk, expression)} - OF_THIS_MACHINE


def load_prometheus(desk):
    desk.run("""echo 'global: {scrape_interval: 2s, evaluation_interval: 2s}' | cat secure/prometheus.yml - > secure/p
        if [ -e prometheus.pid ]; then kill -HUP $(cat prometheus.pid); exit; fi
        prometheus --config.file secure/p --web.listen-address 127.0.0.1:9090 &> log < /dev/null &
        echo $! > prometheus.pid""")


def assert_silence(desk, targets):
    since = desk.run("date +%s").strip()
    eventually(
        lambda: len(query(desk, f"timestamp(up == 1) > {since} + 4 and up offset 4s == 1")) == targets, "scrapes"
    )
    assert alerts(desk, 'max_over_time(ALERTS{alertstate="firing"}[1h])') == set()
    eventually(lambda: not alerts(desk), f"no pending alert, as were {alerts(desk)}")


def test_no_alert_fires_during_planned_work(site):
    desk, nodes, _ = site
    desk.run(f"barnabas topic create many --partitions 60 {ADMIN}; promtool check config secure/prometheus.yml")
    load_prometheus(desk)
    assert_silence(desk, 8)

    healthy(desk)
    ports = [(NODES[2], port) for port in (9092, 9093, 9094, 9292, 8080, 8081, 8082, 8083, 8088)]
    desk.run("\n".join(f": < /dev/tcp/{host}/{port}" for host, port in ports))
    assert_silence(desk, 8)

    nodes[0].reboot()
    healthy(desk)
    assert_silence(desk, 8)
    assert query(desk, "increase(barnabas_isr_shrinks_total[10m]) > 10"), "the reboot was seen"

    [before] = query(desk, "max(barnabas_certificate_end_seconds)")
    desk.run("barnabas secure renew --all")
    install(desk, NODES[:3])
    eventually(lambda: query(desk, f"min(barnabas_certificate_end_seconds) > {before['value'][1]}"), "the renewal")
    assert_silence(desk, 8)

    desk.run(f"barnabas secure add {NODES[3]}")
    load_prometheus(desk)
    install(desk, NODES[3:])
    assert_silence(desk, 9)

    desk.run(f"echo 'not a TLS handshake' > /dev/tcp/{NODES[0]}/9092")
    eventually(lambda: alerts(desk, 'ALERTS{alertstate="firing"}') == {"BarnabasConnectionsRefused"})


def test_trouble_is_posted_once(site):
    def rounds(*numbers):
        return [nodes[it].run("STATE_DIRECTORY=/srv barnabas notify notify.properties") for it in numbers]

    def posts(check=""):
        requests = map(json.loads, (desk.home / "requests").read_text().splitlines())
        return [each for each in findings_in(requests) if check in each]

    desk, nodes, hosts = site
    desk.run(f"{PYTHON} {ROOT}/tests/support/webhook.py 0.0.0.0 8000 > requests 2> log < /dev/null &")
    for node in nodes[:3]:  # the test runs the rounds itself, and they have no delay
        text = (desk.home / "secure" / node.name / "notify.properties").read_text()
        text += f"notify.delay.ms=0\nnotify.takeover.ms=3600000\n{IGNORED}\n"
        (node.home / "notify.properties").write_text(text)
        node.run(f"echo {IGNORED} >> /etc/barnabas/notify.properties")
        node.run("systemctl disable --now barnabas-notify.timer; systemctl stop barnabas-notify.service")
        # What the timer has seen during the installation must not count.
        node.run("rm -f /var/lib/barnabas-notify/notify.json; systemctl start barnabas-notify.service")
        assert "nothing is wrong" in (journal := node.journal("barnabas-notify")), journal
    desk.run(f"barnabas topic create orders {ADMIN}; echo 'a private record' | barnabas produce orders {ADMIN}")
    desk.run(f"barnabas consume orders --group readers {ADMIN}; barnabas delayed enable orders {ADMIN}")
    assert rounds(0, 1, 2) == ["nothing is wrong\n"] * 3

    sink = {"connector.class": "io.confluent.connect.http.HttpSinkConnector", "topics": "orders"}
    sink |= {"http.api.url": "http://desk:8000/", "value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    (desk.home / "sink.json").write_text(json.dumps({"name": "sink", "config": sink}))
    desk.run(f"barnabas connector create --file sink.json {ADMIN}")
    eventually(lambda: rounds(0, 1, 2) and posts("connector-failed"))
    assert "barnabas connector restart sink" in (desk.home / "requests").read_text()

    nodes[1].power_off()
    hosts[NODES[1]].vanish()
    eventually(lambda: rounds(0, 2) and posts("fenced-broker"))
    assert f"broker 2 on {NODES[1]}: is fenced" in (desk.home / "requests").read_text()
    hosts[NODES[1]].return_to_network()
    nodes[1].boot()
    desk.run(f"until barnabas connector delete sink --yes {ADMIN}; do sleep 1; done")
    healthy(desk)
    eventually(lambda: rounds(0, 1, 2) and posts("resolved fenced-broker") and posts("resolved connector-failed"))
    for problem in ("connector-failed connector sink", "fenced-broker broker 2"):
        assert posts(problem) == [f"firing {problem}", f"resolved {problem}"]
    assert not any(word in (desk.home / "requests").read_text() for word in ("private", "the password"))
