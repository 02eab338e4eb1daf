"""`secure deploy` for a lost site. Each host is a folder, in which a stand-in for ssh runs the real commands."""

import os
import shutil
import zipfile

import pytest

from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.secure import command, deploy_command
from barnabas.client.errors import TimedOut
from barnabas.deploy.secure.grants import acls_for
from barnabas.deploy.secure.plan import Login
from barnabas.metadata.users import credential_of, salted
from barnabas.runtime.settings.settings import Settings
from barnabas.server.startup import initial_acls
from barnabas.server.startup.initial_users import configured_users
from tests.unit.cli.commands.test_secure_hosts import append, serial

_NEW_USERS = {role: Login(f"barnabas-{role}", role[0]) for role in ("registry", "prometheus")}
_STAND_INS = {
    "scp": 'cp -r "$2" "$HOSTS/${3%:}"',
    "ssh": 'cd "$HOSTS/$2" || exit 255; eval "$3"',
    "sudo": """case "$*" in
        *pip*) test -f "$5" -a ! -e offline && echo "package ${PWD##*/}" >> ../log;;
        *"secure install"*) echo "${PWD##*/}" >> ../log;;
        *) exec "$@";;
    esac""",
}


class Site:
    """The directories of its nodes are relative, so each host has its own."""

    def __init__(self, run, folder, monkeypatch):
        self._run, self._monkeypatch, self.files, self.hosts = run, monkeypatch, folder / "s", folder / "hosts"
        for name in ("bin", *"abcde"):
            (self.hosts / name).mkdir(parents=True)
        for name, script in _STAND_INS.items():
            (self.hosts / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.hosts / "bin" / name).chmod(0o755)
        (self.hosts / "log").touch()
        monkeypatch.setenv("PATH", f"{self.hosts / 'bin'}{os.pathsep}{os.environ['PATH']}")
        monkeypatch.setenv("HOSTS", str(self.hosts))
        monkeypatch.setattr(command, "with_admin", lambda *_: _NEW_USERS)
        monkeypatch.setattr(deploy_command, "with_admin", lambda *_: None)
        for module in (command, deploy_command):
            monkeypatch.setattr(module, "operate", lambda *_: None)

    def secure(self, line, code=0):
        ended = self._run("secure", *line.split(), "--dir", str(self.files))
        assert ended.code == code, ended.err
        return " ".join(f"{ended.out} {ended.err}".split())

    def init(self, hosts):
        self.secure(f"init {hosts} --data-dir data --config-dir etc")

    def lose(self):
        def silence(*_):
            raise TimedOut("no broker responds")

        self._monkeypatch.setattr(deploy_command, "with_admin", silence)
        (self.hosts / "log").write_text("")

    def give(self, host, file):
        (self.hosts / host / file).parent.mkdir(exist_ok=True)
        (self.hosts / host / file).touch()

    def installed(self):
        return (self.hosts / "log").read_text().splitlines()

    def node(self, name):
        return Settings.load(self.files / name / "server.properties")

    def contents(self, pattern="**/*.*"):
        return {file: file.read_bytes() for file in self.files.glob(pattern)}


@pytest.fixture
def site(run, tmp_path, monkeypatch):
    return Site(run, tmp_path, monkeypatch)


@pytest.fixture
def grown(site):
    site.init("a")
    site.secure("add b c --controllers")
    site.secure("add d")
    site.secure("deploy")
    site.lose()
    return site


def test_a_changed_cluster_begins_again_from_its_present_plan(site):
    site.init("a")
    append(site.files / "a" / "server.properties", "# ours\nnum.partitions=7\n")
    old_id = site.node("a").str("barnabas.cluster.id")
    for change in ("add b c d --controllers", "add e", "deploy"):
        site.secure(change)
    of_removed = serial(site.files / "a" / "node.pem")
    site.secure("remove --broker a --yes")
    site.secure("add --registry e")
    site.lose()
    clients = site.contents("client*") | site.contents("authority*")
    site.give("b", "data/lost+found")

    said = site.secure("deploy --new-cluster")
    assert ("backup restore" in said, "ssh -t e 'sudo systemctl restart barnabas-registry'" in said) == (True, True)
    assert site.installed() == ["b", "c", "d", "e"]
    assert site.contents("client*") | site.contents("authority*") == clients
    [new_id] = {site.node(name).str("barnabas.cluster.id") for name in "bcde"}
    assert new_id != old_id
    for node in map(site.node, "bcde"):
        assert node.list("controller.quorum.voters") == ["2@b:9093", "3@c:9093", "4@d:9093"]
        assert not node.is_set("controller.quorum.bootstrap.servers")
        assert (node.int("num.partitions"), node.list("barnabas.ssl.refused.serials")) == (7, [of_removed])
    admin = resolve(Asked(command_config=site.files / "client.properties")).security["sasl_password"]
    for node in map(site.node, "bcd"):
        assert (node.int("min.insync.replicas"), node.int("default.replication.factor")) == (2, 3)
        users = {user.name: user for user in configured_users(node)}
        assert users.keys() == {"admin", "barnabas-forwarder", "barnabas-registry", "barnabas-prometheus"}
        for name, password in (("admin", admin), ("barnabas-registry", "r")):
            salt = users[name].salt
            assert users[name] == credential_of(name, 2, salt, salted(2, password, salt, 4096), 4096)
        assert initial_acls.setting_of(acls_for("registry", "barnabas-registry")) in node.str(initial_acls.SETTING)
    assert "Done" in site.secure("deploy"), "a deployment that has stopped can be continued"


@pytest.mark.parametrize(
    ("file", "reason"), [("data/meta.properties", "d has data"), ("etc/.server.started", "Is a disk not mounted?")]
)
def test_a_new_cluster_refuses_a_host_that_is_not_bare(grown, file, reason):
    grown.give("d", file)
    before = grown.contents()
    assert reason in grown.secure("deploy --new-cluster", code=1)
    assert (grown.installed(), grown.contents()) == ([], before)


def test_a_new_cluster_needs_to_see_every_host(grown):
    before = grown.contents()
    assert "name none" in grown.secure("deploy a --new-cluster", code=2)
    shutil.rmtree(grown.hosts / "c")
    assert "whether c has data" in grown.secure("deploy --new-cluster", code=1)
    assert (grown.installed(), grown.contents()) == ([], before)


@pytest.mark.parametrize("change", ["add b c --controllers", "add --registry a"])
def test_files_that_can_only_join_are_not_installed_on_bare_hosts(site, change):
    site.init("a")
    site.secure(change)
    site.lose()
    assert "--new-cluster" in site.secure("deploy", code=1)
    assert "--new-cluster" in site.secure("deploy --installed", code=1)
    assert site.installed() == []


def test_a_deployment_is_not_done_if_most_controllers_have_no_data(grown):
    grown.give("a", "data/meta.properties")
    said = grown.secure("deploy", code=1)
    assert ("had no data: b, c" in said, "Done" in said, grown.installed()) == (True, False, ["a", "b", "c", "d"])
    shutil.rmtree(grown.hosts / "b")
    assert "Done" in grown.secure("deploy c"), "a host that is down may still have its data"


def test_without_ssh_only_the_files_change_and_never_those_of_a_running_cluster(site):
    site.init("a")
    before = site.contents()
    assert "is running" in site.secure("deploy --new-cluster --installed", code=1)
    assert site.contents() == before
    site.lose()
    assert "secure install" in site.secure("deploy --new-cluster --installed")
    assert (site.installed(), site.contents() != before) == ([], True)


def test_each_host_gets_the_package_just_before_its_folder(site, tmp_path):
    site.init("a b c")
    (wheel := tmp_path / "barnabas-1.0-py3-none-any.whl").write_text("half a download")
    assert "not a wheel" in site.secure(f"deploy --package {wheel}", code=2)
    zipfile.ZipFile(wheel, "w").close()
    assert "needs ssh" in site.secure(f"deploy --package {wheel} --installed", code=2)
    site.give("c", "offline")
    assert "failed on c" in site.secure(f"deploy --package {wheel}", code=1)
    assert site.installed() == ["package a", "a", "package b", "b"]
    assert [*site.hosts.glob("*/barnabas-*")] == []
