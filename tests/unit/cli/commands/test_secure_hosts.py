"""`barnabas secure`: timers, new controllers, removed brokers, and `deploy` with stand-ins for ssh and scp."""

import json
import os
import signal

import pytest
from cryptography import x509

from barnabas.cli.secure import command, deploy_command
from barnabas.runtime.settings.settings import Settings
from barnabas.server.settings.roles import parts_of

HOOK = "https://ntfy.example/secret"


@pytest.fixture
def files(tmp_path):
    return tmp_path / "s"


@pytest.fixture
def secure(run, files, monkeypatch):
    for module in (command, deploy_command):
        monkeypatch.setattr(module, "with_admin", lambda *_: None)
        monkeypatch.setattr(module, "operate", lambda *_: None)
    return lambda *words: run("secure", *words, "--dir", str(files))


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """Hosts named `dead` cannot be reached, and those named `bad` fail."""
    (programs := tmp_path / "bin").mkdir()
    log = tmp_path / "log"
    log.touch()
    scripts = {"scp": 'test -d "$2" && [ "$3" != dead: ]', "ssh": f'echo "$2" >> {log}; [ "$2" != bad ]'}
    for name, line in scripts.items():
        (programs / name).write_text(f"#!/bin/sh\n{line}\n")
        (programs / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{programs}{os.pathsep}{os.environ['PATH']}")
    return lambda: log.read_text().split()


def node(files, name):
    return Settings.load(files / name / "server.properties")


def having(files, name):
    return sorted(file.parent.name for file in files.glob(f"*/{name}"))


def test_timers_get_users_and_can_be_switched_off(secure, files):
    said = secure("init", "a", "b", "c", "--notify", HOOK, "--backup", "/backup", "--registry", "d")
    assert (said.code, "secret" in said.out.replace("secret:", "")) == (0, False)
    assert (having(files, "notify.properties"), having(files, "backup.properties")) == (["a", "b", "c"], ["a"])
    assert "User:barnabas-backup" in (files / "b" / "server.properties").read_text()
    assert secure("add", "--backup", "s3://bucket/shop", "--notify", "none").code == 0
    assert (having(files, "notify.properties"), having(files, "backup.properties")) == ([], ["a", "b", "c"])
    assert "needs --notify" in secure("add", "--heartbeat", HOOK).err


def test_new_controllers_cannot_begin_a_cluster_and_own_settings_stay(secure, files):
    secure("init", "a")
    with (files / "a" / "server.properties").open("a") as file:
        file.write("# ours\nnum.partitions=7\ndefault.replication.factor = 1")
    assert "name two hosts" in secure("add", "b", "--controllers").err
    assert secure("add", "b", "c", "--controllers").code == 0
    assert "has all of these" in secure("add", "b", "c", "--controllers").out
    for name in "abc":
        settings = node(files, name)
        assert len(parts_of(settings)) == 2
        assert not settings.is_set("controller.quorum.voters")
        assert settings.list("controller.quorum.bootstrap.servers") == ["a:9093", "b:9093", "c:9093"]
        assert (settings.int("num.partitions"), settings.int("default.replication.factor")) == (7, 3)
    assert "# ours" in (files / "a" / "server.properties").read_text()
    assert "bootstrap.servers=a:9092,b:9092,c:9092\n" in (files / "client.properties").read_text()


def test_deploy_installs_new_controllers_first(secure, files, installed):
    secure("init", "a", "--registry", "d")
    secure("add", "b", "c", "--controllers")
    assert json.loads(secure("deploy", "--json").out) == {"installed": ["b", "c", "a", "d"]}
    assert installed() == ["b", "c", "a", "d"]
    assert "growth" not in (files / "services.json").read_text()


@pytest.mark.parametrize(("host", "reached"), [("bad", ["a", "bad"]), ("dead", ["a"])])
def test_deploy_stops_at_the_first_host_that_fails(secure, installed, host, reached):
    secure("init", "a", host, "c")
    ended = secure("deploy")
    assert (ended.code, host in ended.err.splitlines()[-1], installed()) == (1, True, reached)
    assert secure("deploy", "typo").code == 2


@pytest.mark.parametrize("host", ["d", "dead"])
def test_a_removed_broker_leaves_all_files_and_its_id_is_not_used_again(secure, files, installed, host):
    secure("init", "a", "b", "c")
    secure("add", host)
    assert "also a controller" in secure("remove", "--broker", "a", "--yes").err
    for _ in range(2):
        assert secure("remove", "--broker", host, "--yes").code == 0
    assert having(files, "node.pem") == ["a", "b", "c"]
    assert f'"{host}:' not in (files / "prometheus.yml").read_text()
    assert "first run `barnabas secure deploy`" in secure("add", host).err
    assert ("cannot be reached" in secure("deploy").err, (files / host).exists()) == (host == "dead", False)
    secure("add", "e")
    assert node(files, "e").int("node.id") == 5


def serial(file):
    return f"{x509.load_pem_x509_certificate(file.read_bytes()).serial_number:X}"


@pytest.fixture
def refused(secure, monkeypatch):
    """The serial numbers that the cluster was given at each removal."""
    lists = []
    monkeypatch.setattr(deploy_command, "with_admin", lambda _, call: lists.append({*call.keywords["refused_serials"]}))
    return lists


def test_the_cluster_refuses_every_certificate_that_a_removed_broker_has_had(secure, files, installed, refused):
    secure("init", "a", "b", "c")
    secure("add", "d", "e")
    of_d = {serial(files / "d" / "node.pem")}
    secure("renew", "--all")
    of_d.add(serial(files / "d" / "node.pem"))
    secure("remove", "--broker", "d", "--yes")
    secure("deploy")
    assert (refused, len(of_d)) == ([of_d], 2)

    secure("add", "d")
    secure("renew", "d")
    secure("remove", "--broker", "e", "--yes")
    secure("deploy")
    assert (refused[1] > of_d, len(refused[1])) == (True, 4)


def test_a_certificate_that_another_node_uses_is_not_refused(secure, files, installed, refused):
    secure("init", "a", "b", "c")
    secure("add", "a:9192")
    (files / "a-9192" / "node.pem").write_bytes((files / "a" / "node.pem").read_bytes())
    secure("remove", "--broker", "a:9192", "--yes")
    secure("deploy")
    assert refused == [set()]


def test_a_damaged_certificate_can_be_renewed(secure, files):
    secure("init", "a")
    (files / "a" / "node.pem").write_text("damaged")
    assert secure("renew", "a").code == 0
    assert serial(files / "a" / "node.pem")


def test_all_certificates_are_renewed_with_one_command(secure, files):
    secure("init", "a", "b:9192", "--registry", "d")
    before = {file: file.read_bytes() for file in files.glob("*/*.pem") if file.name != "authority.pem"}
    assert "secure deploy" in secure("renew", "--all").out
    assert [file for file, content in before.items() if file.read_bytes() == content] == []
    assert having(files, "node.pem") == ["a", "b-9192"]


def append(file, text):
    with file.open("a") as stream:
        stream.write(text)


def test_a_notifier_gets_the_password_for_the_metrics_of_its_node(secure, files):
    secure("init", "a", "--notify", HOOK)
    node, notifier = ((files / "a" / f"{name}.properties").read_text() for name in ("server", "notify"))
    password = node.partition("barnabas.metrics.password=")[2].partition("\n")[0]
    assert f"notify.metrics=http://notify:{password}@127.0.0.1:9292\n" in notifier


def test_new_hosts_get_the_variables_and_the_timers_own_settings(secure, files):
    secure("init", "a", "--notify", HOOK, "--backup", "s3://bucket/shop")
    own = {"server.env": "A=1\n", "backup.env": "KEY=1\n", "notify.properties": "notify.ignore=one-replica\n"}
    for name, text in own.items():
        append(files / "a" / name, text)
    assert secure("add", "b", "c", "--controllers").err == ""
    assert [name for name, text in own.items() if not (files / "c" / name).read_text().endswith(text)] == []
    (files / "c" / "backup.env").unlink()
    secure("add", "d")
    assert having(files, "backup.env") == ["a", "b"]


@pytest.mark.parametrize(
    "line", ["log.dirs=/one,/two", "broker.rack=x", "ssl.truststore.location=/etc/barnabas/ca.pem"]
)
def test_settings_that_may_not_fit_a_new_host_are_named(secure, files, line):
    secure("init", "a")
    append(files / "a" / "server.properties", f"{line}\n")
    assert line.partition("=")[0] in secure("add", "b").err


def test_a_backup_to_a_folder_moves_with_its_settings_and_a_warning(secure, files, installed):
    secure("init", "a", "b", "c", "d", "--backup", "/backup")
    append(files / "a" / "backup.properties", "backup.keep=90d\n")
    assert "b now writes the backup" in secure("remove", "--broker", "a", "--yes").err
    assert having(files, "backup.properties") == ["b"]
    assert (files / "b" / "backup.properties").read_text().endswith("backup.keep=90d\n")


def test_the_prometheus_file_always_names_the_alerts(secure, files):
    secure("init", "a")
    (files / "scrape-configs.yml").replace(files / "prometheus.yml")
    secure("add", "b")
    jobs = (files / "scrape-configs.yml").read_text()
    assert (files / "prometheus.yml").read_text() == f"{jobs}rule_files: [alerts.yml]\n"


def test_a_file_from_a_windows_editor_is_read_if_it_is_utf_8(secure, files):
    secure("init", "a")
    text = (file := files / "a" / "server.properties").read_text() + "log.dirs=/Köln\n"
    for encoding in ("utf-16", "cp1252"):
        file.write_text(text, encoding)
        ended = secure("add", "b")
        assert (ended.code, f"{file} is not UTF-8 text; save it as UTF-8" in " ".join(ended.err.split())) == (1, True)
    file.write_text(text, "utf-8-sig", newline="\r\n")
    assert secure("add", "b").code == 0
    assert "log.dirs=/Köln\n" in (files / "b" / "server.properties").read_text("utf-8")


@pytest.fixture
def without_nohup():
    """A shell cannot trap a signal that was ignored at its start, and sshd ignores none."""
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    yield
    signal.signal(signal.SIGHUP, before)


@pytest.mark.usefixtures("without_nohup")
@pytest.mark.parametrize(("sudo", "code"), [("true", 0), ("false", 1), ("kill -HUP $PPID", 1)])
def test_the_copy_with_the_keys_goes_also_if_the_connection_breaks(secure, installed, tmp_path, sudo, code):
    (home := tmp_path / "home").mkdir()
    for name, line in {"scp": f'cp -r "$2" {home}', "ssh": f'cd {home}; eval "$3"', "sudo": sudo}.items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / "bin" / name).chmod(0o755)
    secure("init", "a")
    assert (secure("deploy").code, [*home.iterdir()]) == (code, [])
