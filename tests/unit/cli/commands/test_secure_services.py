"""`barnabas secure` with services and later hosts, and how commands find the services in the client's file."""

from __future__ import annotations

import pytest
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

from barnabas.cli.cluster.programs import find_services
from barnabas.cli.connection.access import Asked, resolve
from barnabas.deploy.secure.plan import Login, next_user
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.settings.roles import parts_of
from barnabas.server.startup.initial_acls import configured_acls
from barnabas.server.startup.node_checks import check_node

ROLES = ("registry", "connect", "sql", "console")


@pytest.fixture
def secure(run, tmp_path):
    return lambda *words: run("secure", *words, "--dir", str(tmp_path / "s"))


@pytest.fixture
def files(secure, tmp_path):
    assert secure("init", "a", "b", "c", "--services", "c", "--connect", "apart").code == 0
    return tmp_path / "s"


def is_a_nodes(file):
    certificate = x509.load_pem_x509_certificate(file.read_bytes())
    usages = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    has_name = certificate.subject.rfc4514_string().endswith("OU=nodes")
    assert (ExtendedKeyUsageOID.CLIENT_AUTH in usages) == has_name
    return has_name


def contents(directory):
    return {str(file.relative_to(directory)): file.read_bytes() for file in directory.rglob("*") if file.is_file()}


def test_only_nodes_have_a_super_users_certificate(secure, files):
    before = contents(files)
    said = secure("renew", "c", "apart")
    assert (said.out.count("a node's certificate"), said.out.count("a service's certificate"), said.err) == (1, 6, "")
    after = contents(files)
    assert after.keys() - before.keys() == {"certificates.json"}
    assert len([name for name, content in before.items() if after[name] != content]) == 7
    certificates = [file for file in files.glob("*/*.pem") if file.name != "authority.pem"]
    assert {file.parent.name + file.name for file in certificates if is_a_nodes(file)} == {
        f"{x}node.pem" for x in "abc"
    }


def test_a_mistyped_host_can_be_taken_out_again(secure, files):
    before = contents(files)
    assert secure("add", "--registry", "typo").code == 0
    assert contents(files) != before
    assert "disable --now barnabas-registry" in secure("remove", "--registry", "typo").out
    assert contents(files) == before
    assert "connect on c, apart" in secure("remove", "--registry", "typo").err


def test_the_first_users_new_password_goes_into_the_file_that_commands_read(run, files):
    assert run("secure", "client", "admin", "--dir", str(files), stdin=b"fresh\n").code == 0
    assert 'password="fresh"' in (files / "client.properties").read_text()


def test_a_new_host_gets_the_kind_that_is_asked_for(secure, files):
    assert "super user's certificate" in secure("renew", "node-4").err
    assert is_a_nodes(files / "node-4" / "node.pem")
    for options in (["--service"], []):
        assert secure("renew", "console", *options, "--json").json == {"console": str(files / "console/service.pem")}
        assert not is_a_nodes(files / "console" / "service.pem")


def test_a_password_is_only_where_it_is_needed(files):
    password = Settings.load(files / "a" / "server.properties").optional_str("barnabas.metrics.password")
    assert password in (files / "prometheus.yml").read_text()
    login = (files / "apart" / "connect.properties").read_text().partition("barnabas-connect:")[2].split()[0]
    having = {name for name, content in contents(files).items() if login.encode() in content}
    assert having == {"services.json", "c/connect.properties", "apart/connect.properties"}
    assert {(files / name).stat().st_mode & 0o77 for name in contents(files) if "authority.pem" not in name} == {0}


def test_a_later_broker_inherits_changed_settings(secure, files):
    with (files / "a" / "server.properties").open("a") as file:
        file.write("log.retention.hours=5\nbroker.rack=left\n")
    assert secure("add", "d", "--json").json == {"changed": [str(files / "d")]}
    settings = Settings.load(files / "d" / "server.properties")
    for role, own in parts_of(settings).items():
        check_node(own, role)
    found = [settings.value(name) for name in ("node.id", "log.retention.hours", "broker.rack", "barnabas.first.users")]
    assert (found, settings.list("process.roles")) == ([4, 5, None, None], ["broker"])
    assert '"d:9292"' in (files / "prometheus.yml").read_text()
    before = contents(files)
    assert secure("add", "d", "--json").json == {"changed": []}
    assert contents(files) == before


def test_a_directory_of_an_earlier_release_gets_a_broker(secure, tmp_path):
    secure("init", "a")
    file = tmp_path / "s" / "a" / "server.properties"
    lines = file.read_text().replace("0.0.0.0", "127.0.0.1").splitlines(keepends=True)
    file.write_text("".join(line for line in lines if "metrics.password" not in line))
    assert secure("add", "b").code == 0
    assert "http.listener=127.0.0.1:9292" in (tmp_path / "s" / "b" / "server.properties").read_text()


def test_a_cluster_without_a_bridge_gets_one_and_nothing_else_restarts(secure, tmp_path):
    secure("init", "a", "--registry", "a", "--connect", "a", "--sql", "a", "--console", "a")
    before = contents(files := tmp_path / "s")
    assert secure("add", "--bridge", "a,b").code == 0
    changed = {name for name, content in contents(files).items() if before.get(name, content) != content}
    assert changed == {"services.json", "prometheus.yml", "scrape-configs.yml", "client.properties"}
    text = (files / "b" / "bridge.properties").read_text()
    assert {"authentication.method=BASIC", "listeners=https://0.0.0.0:8082"} <= {*text.splitlines()}
    assert "password" not in text
    assert not is_a_nodes(files / "b" / "bridge.pem")


def test_own_settings_of_a_service_are_kept(secure, files):
    file = files / "c" / "connect.properties"
    file.write_text(f"{file.read_text()}group.id=mine\n")
    assert secure("add", "--registry", "d").code == 0
    assert [line for line in file.read_text().splitlines() if line.startswith(("group.id", "schema.registry.url"))] == [
        "schema.registry.url=https://c:8081,https://d:8081",
        "group.id=mine",
    ]
    file.write_text("group.id=mine\n")
    before = contents(files)
    assert "would be lost" in secure("add", "--registry", "e").err
    assert contents(files) == before


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (("add",), "name the host of a new broker"),
        (("add", "--console", "a"), "only c can run it"),
        (("add", "--sql", "a:8000"), "without a port"),
        (("add", "--sql", "../a"), "neither a host nor host:port"),
        (("add", "c:8087"), "both need port 8088"),
        (("add", "a:9093"), "both need port 9093"),
        (("rotate", "console"), "these have one: registry, connect, sql, prometheus"),
        (("client", "../anna"), "other characters"),
    ],
)
def test_errors_change_nothing(secure, files, arguments, complaint):
    before = contents(files)
    ended = secure(*arguments)
    assert (ended.code != 0, complaint in ended.err, contents(files)) == (True, True, before), ended.err


def test_a_new_user_never_has_the_name_of_another():
    assert next_user("sql", None, []) == "barnabas-sql"
    assert next_user("sql", None, ["barnabas-sql"]) == "barnabas-sql-2"
    assert next_user("sql", Login("barnabas-sql-2", ""), ["barnabas-sql-3"]) == "barnabas-sql-4"


def logins(file, **asked):
    found = find_services(dict.fromkeys(ROLES) | asked, None, resolve(Asked(command_config=file), {}))
    return {endpoint.url: bool(endpoint.headers) for _, endpoint in found}


def test_the_password_goes_only_to_the_files_services(files, monkeypatch):
    file = files / "client.properties"
    urls = ["https://apart:8083", *(f"https://c:{port}" for port in (8080, 8081, 8083, 8088))]
    assert logins(file) == dict.fromkeys(urls, True)
    monkeypatch.setenv("BARNABAS_SQL_URL", "https://other:3")
    file.write_text(file.read_text().replace("https://c:8080", "http://c:8080"))
    assert logins(file, registry="https://other:1", connect="https://apart:8083") == {
        "https://other:1": False,
        "https://apart:8083": True,
        "https://other:3": False,
        "http://c:8080": False,
    }


@pytest.mark.parametrize(
    "text",
    [
        "shop READ TOPIC a LITERAL",
        "User:a ANY TOPIC a LITERAL",
        "User:a READ TOPIC a",
        "User:a ALTER CLUSTER x LITERAL",
    ],
)
def test_invalid_first_acls_are_refused(text):
    with pytest.raises(SettingsError, match=r"barnabas\.first\.acls"):
        configured_acls(Settings.of({"barnabas.first.acls": text}))


def test_the_first_hosts_get_a_forwarder_that_may_write_to_no_topic(secure, files):
    assert secure("add", "d").code == 0
    assert sorted(file.parent.name for file in files.glob("*/forwarder.*")) == ["a", "b", "c"]
    assert "http.listener=127.0.0.1:8290\n" in (files / "a" / "forwarder.properties").read_text()
    acls = Settings.load(files / "a" / "server.properties").optional_str("barnabas.first.acls").split(";")
    assert sorted(each.strip() for each in acls if "forwarder" in each) == [
        "User:barnabas-forwarder READ GROUP barnabas.delayed. PREFIXED",
        "User:barnabas-forwarder WRITE TRANSACTIONAL_ID barnabas.delayed. PREFIXED",
    ]


def test_a_directory_of_release_0_5_gets_a_forwarder_only_when_asked(secure, tmp_path, monkeypatch):
    secure("init", "a")
    for name in ("services.json", "a/forwarder.properties"):
        (tmp_path / "s" / name).unlink()
    assert secure("add", "b", "--json").json == {"changed": [str(tmp_path / "s" / "b")]}
    monkeypatch.setattr("barnabas.cli.secure.command.with_admin", lambda *_: {"forwarder": Login("new", "secret")})
    assert secure("add", "--forwarder", "--json").json == {"changed": [str(tmp_path / "s" / "a")]}
    assert 'username="new"' in (tmp_path / "s" / "a" / "forwarder.properties").read_text()
