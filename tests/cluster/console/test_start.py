"""`barnabas console`, `barnabas dev --console`, and the console of the fixture."""

from __future__ import annotations

import ssl
import subprocess

import pytest

from barnabas.console import properties
from barnabas.installation import install_command
from barnabas.local.layout import Layout
from barnabas.runtime.settings.settings import SettingsError
from barnabas.service.sources import as_written
from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS, Dev, Lines
from tests.support.console.browser import Browser

CLUSTER = "kafka.bootstrap.servers=127.0.0.1:1"
SCRAM = ["kafka.security.protocol=SASL_PLAINTEXT", "kafka.sasl.mechanism=SCRAM-SHA-512"]


def settings_of(*lines):
    return properties.read_settings(as_written(None, lines))


@pytest.mark.parametrize(
    ("lines", "text"),
    [
        ([], "kafka.bootstrap.servers is required"),
        ([CLUSTER, "listeners=0.0.0.0:8080"], "could use the cluster without authentication"),
        ([CLUSTER, "listeners=:8080"], "could use the cluster without authentication"),
        ([CLUSTER, "listeners=8080"], "is not one address"),
        ([CLUSTER, "barnabas.console.login=true"], "users cannot log in to local"),
        ([CLUSTER, "barnabas.console.readonly=true"], "did you mean barnabas.console.read.only"),
        ([CLUSTER, "barnabas.console.read.only=yes"], "neither true nor false"),
        ([CLUSTER, "barnabas.console.max.users=0"], "at least 1"),
        ([CLUSTER, "ssl.keystore.location=a.pem"], "must then begin with https://"),
        ([CLUSTER, "barnabas.http.public.url=example.com"], "is not an address"),
        ([CLUSTER, *SCRAM], "needs sasl_username"),
    ],
)
def test_mistakes_in_the_settings_stop_the_start(lines, text):
    with pytest.raises(SettingsError) as raised:
        settings_of(*lines)
    assert text in "\n".join(raised.value.mistakes)


def test_other_addresses_need_a_login_or_the_setting_and_a_login_drops_the_consoles_own_secrets():
    everywhere = [CLUSTER, "listeners=0.0.0.0:8080"]
    assert settings_of(*everywhere, "barnabas.http.allow.anonymous=true").web.host == "0.0.0.0"
    own = 'kafka.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="a" password="s3cret";'  # noqa: E501
    registry = ["schema.registry.url=http://127.0.0.1:1", "basic.auth.user.info=a:s3cret"]
    [cluster] = settings_of(*everywhere, *SCRAM, own, *registry, "barnabas.console.login=true").clusters
    assert "s3cret" not in f"{cluster.security} {cluster.registry}"


def test_a_missing_extra_is_one_line(monkeypatch):
    monkeypatch.setattr("barnabas.console.settings.find_spec", lambda name: None)
    done = run_here("console")
    assert (done.returncode, done.stderr) == (
        1,
        f"barnabas: the console needs an extra: {install_command('console')}\n",
    )


@pytest.mark.costly
def test_the_command_shows_each_profile_as_a_cluster(kafka, tmp_path):
    (tmp_path / "barnabas").mkdir()
    profiles = (
        f'[profiles.one]\nbootstrap = "{kafka.bootstrap}"\n[profiles.two]\nbootstrap = "127.0.0.1:1"\ntimeout = 1\n'
    )
    (tmp_path / "barnabas" / "config.toml").write_text(profiles)
    command = [*COMMAND, "console", "--all-profiles", "--listen", "127.0.0.1:0"]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, text=True, env={"XDG_CONFIG_HOME": str(tmp_path)}
    ) as process:
        try:
            output = Lines(process.stdout)
            url = output.wait_for("ready: console.url=").partition("=")[2]
            with Browser(url, "one") as one, Browser(url, "two") as two:
                preview = one.preview("quota-set", user="a", request_percentage="1")
                assert preview.commands == ["barnabas quota set request_percentage=1 --user a --profile one"]
                assert "Check that the brokers run" in two.get("/access", 503).text
                taken = run_here("console", "--listen", url, "--profile", "a", "--profile", "b", "--registry", url)
                assert (taken.returncode, "several profiles exclude" in taken.stderr) == (2, True)
        finally:
            process.terminate()
        assert process.wait(SECONDS) == 0
        output.all()


def test_the_fixture_has_a_console(kafka):
    with Browser(kafka.service("console"), "local") as browser:
        assert "no authorizer" in browser.get("/access").text


@pytest.mark.costly
def test_a_secure_dev_has_a_console_with_tls_and_logins(tmp_path):
    port = free_base_port(1, 1, services=["schema-registry", "console"])
    with Dev(tmp_path / "dev", "--secure", "--console", "--schema-registry", base_port=port) as dev:
        url = dev.wait_ready().output.wait_for("console.url=").partition("console.url=")[2]
        assert url == dev.cluster["console.url"] == f"https://127.0.0.1:{port + 198}"
        password = (dev.directory / "secure" / "admin.password").read_text()
        assert password not in (dev.directory / "console-202" / "console.properties").read_text()
        trust = ssl.create_default_context(cafile=dev.directory / "secure" / "authority.pem")
        with Browser(url, "local", verify=trust) as browser:
            assert "/login" in browser.get("/access").url
            browser.post("/login?next=/local/access", user="admin", password=password)
            assert "admin super user" in browser.get("/access").text
        assert dev.stop()[0] == 0


def test_dev_does_not_open_the_console_to_other_machines(tmp_path):
    layout = Layout(tmp_path, host="laptop.example", services=("schema-registry", "console"))
    layout.write_service_properties(None)
    registry, console = (node.config_file.read_text() for node in layout.service_nodes)
    assert "listeners=http://0.0.0.0:" in registry
    assert "listeners=http://127.0.0.1:" in console
    assert "laptop.example" not in layout.service_lines[-1]
