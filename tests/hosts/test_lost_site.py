"""docs/operate/restore.md: a site that has changed since its first day is destroyed, and comes back from its backup."""

import json
import zipfile
from contextlib import ExitStack

import pytest

from tests.support.deploy import machines
from tests.support.deploy.machines import Machine, install_barnabas, scripts_under
from tests.support.hosts import network

pytestmark = pytest.mark.skipif((lacks := machines.missing() or network.missing()) is not None, reason=str(lacks))

NODES = [f"node-{number}.example" for number in (1, 2, 3)]
ADMIN = "--command-config secure/client.properties"
ANNA = "--command-config secure/client-anna.properties"
HEALTHY = f"until barnabas cluster elect-leaders {ADMIN} && barnabas doctor --between 0 {ADMIN}; do sleep 1; done"
BACKUP = "/srv/backup"
TIMER = "/etc/barnabas/backup.properties"


def shown(desk, command, user=ADMIN):
    return json.loads(desk.run(f"barnabas {command} --json {user} 2>/dev/null"))


def everything(desk, nodes):
    units = "systemctl list-unit-files --no-legend --state=enabled 'barnabas*'; cd /etc/barnabas; md5sum *.pem"
    topics = {it["name"]: (it["partitions"], it["replication_factor"]) for it in shown(desk, "topic list")}
    quorum = shown(desk, "quorum describe")["replicas"]
    return {
        "topics": {name: it for name, it in topics.items() if name.startswith(("shop.", "connect-", "_schemas"))},
        "records": sorted(desk.run(f"barnabas consume shop.load --json {ANNA}").splitlines()),
        "settings": desk.run(f"barnabas config describe topic shop.load {ADMIN}"),
        "offsets": [(it["partition"], it["committed"]) for it in shown(desk, "group lag shop.readers")["partitions"]],
        "users": shown(desk, "user list"),
        "acls": sorted(map(str, shown(desk, "acl list"))),
        "quotas": shown(desk, "quota list"),
        "schemas": shown(desk, "schema list", ANNA),
        "streams": desk.run(f"barnabas sql {ANNA} -e 'SHOW STREAMS;'"),
        "connectors": desk.run(f"barnabas connector list {ANNA} | grep -o shop.hook"),
        "voters": sorted(it["id"] for it in quorum if it["role"] != "observer"),
        "clients": desk.run("md5sum secure/client*"),
        "hosts": [(node.run(units), sorted(node.processes())) for node in nodes],
    }


def grow_and_fill(desk):
    desk.run(f"barnabas secure init {NODES[0]}; barnabas secure deploy; {HEALTHY}")
    desk.run(scripts_under("Grow one node", "hosts.md")[0])
    services = f"--registry {NODES[1]} --connect {NODES[1]} --sql {NODES[2]}"
    desk.run(f"barnabas secure add {services} --backup {BACKUP}; barnabas secure rotate registry")
    desk.run(f"barnabas secure deploy; until barnabas schema list {ADMIN}; do sleep 1; done")
    add, work = scripts_under("Add a user")
    for line in add.splitlines()[1:]:
        desk.run(line.replace("$admin", ADMIN), "anna's own\n")
    desk.run(work)
    desk.run(f"""
        barnabas topic create shop.load --partitions 3 --set retention.ms=-1 {ADMIN}
        barnabas quota set --user anna producer_byte_rate=1000000 {ADMIN}
        barnabas topic create shop.idle {ADMIN}
        barnabas connector create shop.hook --set topics=shop.idle --set http.api.url=http://127.0.0.1:1/ \\
            --set connector.class=io.confluent.connect.http.HttpSinkConnector {ANNA}
        seq 100 | barnabas produce shop.load {ANNA}
        barnabas consume shop.load --group shop.readers {ANNA}
        seq 101 120 | barnabas produce shop.load {ANNA}
    """)


def save(node):
    """The first start may only join a run that the timer began earlier."""
    node.run("systemctl start barnabas-backup || true; systemctl start barnabas-backup || true")
    assert node.state("barnabas-backup") == "inactive", node.journal("barnabas-backup")


@pytest.mark.one_in(1)
def test_a_destroyed_site_returns_whole(tmp_path):
    install_barnabas(tmp_path, from_wheel=False)
    with ExitStack() as ending:
        hosts = ending.enter_context(network.Network("desk", *NODES)).hosts
        desk = Machine(tmp_path, "desk", hosts["desk"].prefix, ending, reaches_others=True)
        nodes = [Machine(tmp_path, name, hosts[name].prefix, ending) for name in NODES]
        grow_and_fill(desk)
        save(nodes[0])
        before = everything(desk, nodes)
        assert "has data" in desk.run("barnabas secure deploy --new-cluster", status=1)

        desk.run(f"cp -a $SITE/{NODES[0]}{BACKUP} {BACKUP}")
        for node in nodes:
            node.replace()
        assert "--new-cluster" in desk.run("barnabas secure deploy", status=1)
        rebuild = scripts_under("Restore a lost cluster", "restore.md")[0]
        deploy, restore = rebuild.replace(" --package barnabas-*.whl", "").splitlines()
        said = desk.run(deploy)
        desk.run(f"{restore.replace('s3://bucket/shop', BACKUP)} --yes")
        desk.run("\n".join(line for line in said.splitlines() if "ssh -t" in line))
        desk.run(f"cp -a {BACKUP} $SITE/{NODES[0]}/srv/")
        nodes[0].run(f"chown -R barnabas: {BACKUP}")
        nodes[0].run(f"cp {TIMER} .; echo backup.interval=1s >> {TIMER}")  # so the old cluster has missed two runs
        save(nodes[0])
        nodes[0].run(f"cat backup.properties > {TIMER}")
        save(nodes[0])

        desk.run(f"barnabas connector resume shop.hook {ANNA}; {HEALTHY}")
        assert everything(desk, nodes) == before
        assert len({it["cluster_id"] for it in json.loads(nodes[0].run(f"barnabas backup list {BACKUP} --json"))}) == 2
        unread = desk.run(f"barnabas consume shop.load --group shop.readers {ANNA}")
        assert sorted(map(int, unread.split())) == [*range(101, 121)]
        desk.run(f"barnabas sql {ANNA} -e \"INSERT INTO orders VALUES ('cake');\"")


def test_a_package_installs_and_upgrades_a_bare_host(tmp_path):
    install_barnabas(tmp_path, from_wheel=True)
    [wheel] = tmp_path.glob("*.whl")
    with ExitStack() as ending:
        hosts = ending.enter_context(network.Network("desk", NODES[0])).hosts
        desk = Machine(tmp_path, "desk", hosts["desk"].prefix, ending, reaches_others=True)
        node = Machine(tmp_path, NODES[0], hosts[NODES[0]].prefix, ending)
        # The host reaches no index, so it gets the dependencies as the other machines do.
        node.run("""
            packages=$(echo /opt/barnabas/lib/*/site-packages)
            mount -t tmpfs -o mode=755 tmpfs /opt/barnabas; rm /usr/local/bin/barnabas
            mkdir -p $packages; echo /opt/dependencies > $packages/dependencies.pth
            printf '[install]\\nno-index = true\\nno-deps = true\\n' > /etc/pip.conf
        """)
        desk.run(f"barnabas secure init {NODES[0]}; cp {wheel} .; umask 077; {scripts_under('Install each host')[0]}")
        desk.run(HEALTHY)
        first = node.processes()
        desk.run(f"barnabas secure deploy --package {wheel}")
        assert node.processes() == first
        with zipfile.ZipFile(wheel, "a") as rebuilt:
            rebuilt.writestr("barnabas/rebuilt.py", "")
        desk.run(f"barnabas secure deploy --package {wheel}; {HEALTHY}")
        node.run("test -e /opt/barnabas/lib/*/site-packages/barnabas/rebuilt.py")
        assert node.processes()["barnabas"].isdisjoint(first["barnabas"])
        first = node.processes()
        desk.run(f"barnabas secure deploy --package {with_version(wheel, '99.0')}; {HEALTHY}")
        assert "99.0" in node.run("barnabas --version")
        assert node.processes()["barnabas"].isdisjoint(first["barnabas"])


def with_version(wheel, version):
    old = wheel.name.split("-")[1]
    new = wheel.with_name(wheel.name.replace(old, version))
    with zipfile.ZipFile(wheel) as source, zipfile.ZipFile(new, "w") as target:
        for name in source.namelist():
            data = source.read(name)
            target.writestr(
                name.replace(old, version),
                data.replace(old.encode(), version.encode()) if ".dist-info/" in name else data,
            )
    return new
