"""Nothing quotes what a config provider gave, and a request's references read only what the node's file allows."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from barnabas.broker.dynamic_config import ConfigView
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.client.authentication.jaas import unescaped
from barnabas.metadata.configs import ConfigsDelta, ConfigsImage
from barnabas.metadata.records import ConfigRecord, ResourceType
from barnabas.protocol import codec
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.provided_values import forget_provided
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.configs.reconfiguration import ChangeableSettings, is_changeable
from barnabas.server.handlers.describe_configs import DescribeConfigsHandler
from tests.support.logs import capture_logs

SECRET = "Marker-one,marker-two"
NAME = "listener.name.client.ssl.keystore.type"
KINDS = {"file": "FileConfigProvider", "dir": "DirectoryConfigProvider", "env": "EnvVarConfigProvider"}
PROVIDERS = {
    "config.providers": "file,dir,env",
    **{f"config.providers.{name}.class": f"org.apache.kafka.common.config.provider.{KINDS[name]}" for name in KINDS},
}


@pytest.fixture(autouse=True)
def variables(monkeypatch):
    monkeypatch.setenv("OPEN", SECRET)
    monkeypatch.setenv("CLOSED", "marker-closed")


@pytest.fixture
def allowing(tmp_path: Path) -> Settings:
    for folder in ("open", "open-not"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "file").write_text(f"key={SECRET}")
    (tmp_path / "open/inside").symlink_to("file")
    (tmp_path / "open/outside").symlink_to("../open-not/file")
    (tmp_path / "open/dangling").symlink_to("../open-not/nothing")
    (tmp_path / "open/folder").symlink_to("../open-not")
    (tmp_path / "open/again").write_text("${env:CLOSED}")
    os.mkfifo(tmp_path / "open/pipe")
    limits = {f"config.providers.{name}.param.allowed.paths": f"{tmp_path}/open, " for name in ("file", "dir")}
    return Settings.of(PROVIDERS | limits | {"config.providers.env.param.allowlist.pattern": "OPEN"})


def configs(values: dict[str, str]) -> ConfigsImage:
    delta = ConfigsDelta(ConfigsImage())
    for name, value in values.items():
        delta.replay(ConfigRecord(resource_type=ResourceType.BROKER, resource_name="1", name=name, value=value))
    return delta.apply()


def broker(settings: Settings, prepare) -> ChangeableSettings:
    changeable = ChangeableSettings(settings, 1)
    changeable.add(is_changeable, prepare)
    return changeable


@pytest.mark.parametrize("text", ["${file:DIR/open/file:key}", "${file:DIR/open/inside:key}", "${env:OPEN}"])
def test_a_request_reads_what_the_file_allows(allowing, tmp_path, text):
    assert allowing.requested({NAME: text.replace("DIR", str(tmp_path))}).free_text(NAME) == SECRET


@pytest.mark.parametrize(
    "path",
    ["open-not/file", "open-not/nothing", "open/../open-not/file", "open/outside", "open/dangling", "open/folder/file"],
)
def test_a_refusal_does_not_tell_whether_a_path_exists(allowing, tmp_path, path):
    folder, _, name = f"{tmp_path}/{path}".rpartition("/")
    for text in (f"${{file:{folder}/{name}:key}}", f"${{dir:{folder}:{name}}}"):
        with pytest.raises(SettingsError, match=r"is not in allowed\.paths$"):
            allowing.requested({NAME: text})


def test_other_ways_out(allowing, tmp_path):
    for text, reason in (
        (f"${{dir:{tmp_path}/open:..}}", "not the name of a file"),
        (f"${{dir:{tmp_path}/open:pipe}}", "not a regular file"),
        ("${env:CLOSED}", "allowlist.pattern leaves it out"),
    ):
        with pytest.raises(SettingsError, match=reason):
            allowing.requested({NAME: text})
    once = allowing.requested({NAME: f"${{dir:{tmp_path}/open:again}}"})
    assert once.changed({"node.id": "1"}).requested({}).free_text(NAME) == "${env:CLOSED}"
    with pytest.raises(SettingsError, match="leaves it out"):
        allowing.requested({"config.providers.env.param.allowlist.pattern": ".*", NAME: "${env:CLOSED}"})


@pytest.mark.parametrize(
    "text", ["${file:/etc/passwd:root}", "${file:/nothing:root}", "${dir:/etc:passwd}", "${env:OPEN}"]
)
async def test_without_limits_in_the_file_a_request_reads_nothing(text):
    seen = []
    changeable = broker(Settings.of(PROVIDERS), seen.append)
    with pytest.raises(ValueError, match="only if the node's own file sets"):
        await changeable.check(configs({NAME: text}), [NAME])
    changeable.configure(configs({NAME: text}))  # as from the metadata log
    assert seen == []


@pytest.mark.parametrize(
    "name", ["advertised.listeners", "listener.name.client.ssl.principal.mapping.rules", "config.providers.env.class"]
)
async def test_what_becomes_public_cannot_be_provided_to_a_request(allowing, name):
    with pytest.raises(ValueError, match=r"cannot take this from a config provider|only in the broker's own file"):
        await broker(allowing, lambda _: print).check(configs({name: "${env:OPEN}"}), [name])


@pytest.mark.parametrize("kind", [lambda text: SettingsError([text]), ValueError, KeyError])
async def test_a_careless_message_does_not_get_out(allowing, kind):
    def prepare(settings):
        text = settings.free_text(NAME)
        if "${" not in text:
            raise kind(text[::-1])
        raise SettingsError([text[::-1]])

    changeable, wanted = broker(allowing, prepare), configs({NAME: "${env:OPEN}"})
    with pytest.raises(ValueError, match="the reason is left out") as failed:
        await changeable.check(wanted, [NAME])
    with capture_logs(every_thread=True) as events:
        changeable.configure(wanted)
    assert events
    assert "rekra" not in f"{failed.value} {events}"


async def test_a_reason_that_does_not_depend_on_the_value_is_told(allowing):
    def prepare(settings):
        raise SettingsError(["the password is wrong"])

    with pytest.raises(ValueError, match=r"^the password is wrong$"):
        await broker(allowing, prepare).check(configs({NAME: "${env:OPEN}"}), [NAME])


async def answer_to(value, secret, monkeypatch, transform=str):
    """The answer of a broker whose file has this secret, and whose messages quote the value."""

    def prepare(settings):
        raise SettingsError([f"{transform(settings.free_text(NAME))} is no type"])

    forget_provided()
    monkeypatch.setenv("OPEN", secret)
    file = {"ssl.key.password": "${env:OPEN}", "config.providers.env.param.allowlist.pattern": "OPEN"}
    with pytest.raises(ValueError, match=r"is no type|is left out") as failed:
        await broker(Settings.of(PROVIDERS | file), prepare).check(configs({NAME: value}), [NAME])
    return str(failed.value)


@pytest.mark.parametrize(
    ("value", "transform"),
    [
        ("letmein hunter22 qwerty", str),
        ("letmein hunter22 qwerty", str.upper),
        (r"letmein \150unter22", unescaped),
        ("${env:OPEN}", str),
        ("${env:OPEN} hunter22", str),
    ],
)
async def test_an_answer_is_the_same_whatever_the_provided_value_is(value, transform, monkeypatch):
    secrets = ("hunter22", "hunter23", "abc", "12345", "two words")
    assert len({await answer_to(value, secret, monkeypatch, transform) for secret in secrets}) == 1


async def test_an_answer_hides_a_value_that_the_file_took_from_a_provider(monkeypatch):
    answer = await answer_to("letmein", "hunter22", monkeypatch, lambda _: "hunter22")
    assert answer == "${env:OPEN} is no type"


def test_no_setting_of_the_file_shows_a_provided_value():
    names = [name for name in node_definitions() if name != "config.providers"]
    with pytest.raises(SettingsError) as failed:
        Settings.of(PROVIDERS | dict.fromkeys(names, "${env:OPEN}"))
    assert "marker" not in str(failed.value).lower()
    refused = {mistake.split(": ")[1] for mistake in failed.value.mistakes}
    texts = {name: "${env:OPEN}" for name in names if name not in {*refused, "advertised.listeners"}}
    texts = {name: text for name, text in texts.items() if not name.startswith("controller.quorum.")}
    settings, cache = Settings.of(PROVIDERS | texts | {NAME: "${env:OPEN}"}), MetadataCache()
    asked = DescribeConfigsRequest.DescribeConfigsResource(resource_type=4, resource_name="1", configuration_keys=None)
    handler = DescribeConfigsHandler(lambda: cache.image, ConfigView(settings, 1, lambda: cache.image))
    answer = DescribeConfigsResponse(results=[handler.describe(asked, synonyms=True)])
    assert {entry.name: entry.value for entry in answer.results[0].configs}["broker.rack"] == "${env:OPEN}"
    assert b"arker" not in codec.encode(answer, 4)
    assert "arker" not in f"{settings!r} {settings.given!r}"


def test_logs_and_failures_show_the_reference():
    Settings.of(PROVIDERS | {NAME: "${env:OPEN}"})
    assert str(NodeFailure("MARKER-TWO is no type")) == "${env:OPEN} is no type"
    with capture_logs(every_thread=True) as events:
        try:
            raise ValueError(SECRET)
        except ValueError as error:
            get_logger(__name__).exception("failed", reasons=[{"a": "marker-one"}], error=error, port=5)
    assert "arker" not in str(events)
    assert events[0]["exception"].endswith("ValueError: ${env:OPEN}")
    assert events[0]["port"] == 5
