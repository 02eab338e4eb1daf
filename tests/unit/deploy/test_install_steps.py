"""The steps of `barnabas secure install`, on a host in memory."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest

from barnabas.deploy.install.steps import (
    AskCluster,
    Check,
    Delete,
    Directory,
    File,
    Format,
    Found,
    Retire,
    Start,
    notes_for,
    steps_for,
)
from barnabas.deploy.install.units import Wanted, check_path, service_text, unit_of
from barnabas.operations.errors import OperationError

TEMPLATES = {file.name: file.read_text() for file in (Path(__file__).parents[3] / "deploy" / "systemd").iterdir()}
NAMES = ("authority.pem", "node.pem", "server.properties", "sql.pem", "sql.properties")
DATA, SECOND, CONFIG = Path("/disk/kafka"), Path("/disk-2"), Path("/etc/kafka")
WANTED = Wanted(
    Path("/root/host"), dict.fromkeys(NAMES, b"a=1"), TEMPLATES, CONFIG, [DATA], Path("/srv/v/bin/barnabas"), "1"
)


def after(steps, found=None):
    found = found or Found()
    for step in steps:
        if isinstance(step, File):
            found = replace(found, files={**found.files, step.path: step})
        elif isinstance(step, Directory):
            found = replace(found, directories={**found.directories, step.path: step.owner})
        elif isinstance(step, Format):
            found = replace(found, formatted=[*found.formatted, *step.directories], known_disks=[DATA])
        elif isinstance(step, Start):
            units = {*found.active, unit_of(step.part)}
            found = replace(found, active=units, enabled=units)
    return found


def only(kind, steps):
    return [step for step in steps if isinstance(step, kind)]


def starts(steps):
    return [step.part for step in only(Start, steps)]


def having(files):
    """None takes a file out of the folder."""
    changed = {name: text and text.encode() for name, text in files.items()}
    return replace(WANTED, files={name: text for name, text in {**WANTED.files, **changed}.items() if text is not None})


def changed(name):
    return having({name: "a=2"})


INSTALLED = after(steps_for(WANTED, Found()))


def test_a_new_host_asks_no_other():
    steps = steps_for(WANTED, Found())
    assert (starts(steps), only(AskCluster, steps)) == (["server", "sql"], [])


def test_the_units_fit_the_installation():
    unit = INSTALLED.files[Path("/etc/systemd/system/barnabas@.service")].content.decode()
    assert "\nExecStart=/srv/v/bin/barnabas server --config /etc/kafka/%i.properties\n" in unit
    assert "\nRequiresMountsFor=/disk/kafka\n\n[Service]\nReadWritePaths=/disk/kafka\n" in unit


@pytest.mark.parametrize(
    ("wanted", "restarted", "asked"),
    [
        (WANTED, [], []),
        (changed("node.pem"), [], []),
        (changed("sql.properties"), ["sql"], [AskCluster(stops_node=False)]),
        (changed("server.env"), ["server"], [AskCluster(stops_node=True)]),
        (replace(WANTED, version="2"), ["server", "sql"], [AskCluster(stops_node=True)]),
    ],
)
def test_only_what_has_changed_restarts(wanted, restarted, asked):
    steps = steps_for(wanted, INSTALLED)
    assert (starts(steps), only(AskCluster, steps), only(Format, steps)) == (restarted, asked, [])


@pytest.mark.parametrize("name", ["node.pem", "server.properties"])
def test_a_file_is_checked_before_any_is_written(name):
    steps = steps_for(changed(name), INSTALLED)
    assert steps.index(Check("server")) < steps.index(only(File, steps)[0])


@pytest.mark.parametrize(
    ("wanted", "before"),
    [
        (WANTED, Found()),
        (changed("sql.properties"), INSTALLED),
        (replace(WANTED, data_directories=[DATA, SECOND]), INSTALLED),
    ],
)
def test_an_interrupted_installation_is_completed(wanted, before):
    steps = steps_for(wanted, before)
    for cut in range(len(steps)):
        rest = steps_for(wanted, after(steps[:cut], before))
        assert after([*steps[:cut], *rest], before) == after(steps, before)
        assert set(starts([*steps[:cut], *rest])) == set(starts(steps))


def test_replaced_settings_are_kept_for_root():
    kept = after(steps_for(changed("sql.properties"), INSTALLED)).files[Path("/etc/kafka/sql.properties.old")]
    assert (kept.content, kept.mode) == (b"a=1", 0o600)


@pytest.mark.parametrize(
    ("formatted", "known"), [([], [DATA]), ([], []), ([DATA], [DATA, SECOND]), ([DATA], None)], ids=str
)
def test_an_unmounted_disk_is_not_formatted(formatted, known):
    with pytest.raises(OperationError, match="Mount its disk"):
        steps_for(
            replace(WANTED, data_directories=[DATA, SECOND]), replace(INSTALLED, formatted=formatted, known_disks=known)
        )


def test_another_users_data_is_left_alone():
    with pytest.raises(OperationError, match="belongs to kafka"):
        steps_for(WANTED, Found(directories={DATA: "kafka"}, formatted=[DATA]))


def test_a_folder_with_content_keeps_its_owner():
    wanted = having({"server.properties": "barnabas.log.file=/var/log/node.log"})
    found = replace(INSTALLED, directories={**INSTALLED.directories, Path("/var/log"): "root"})
    assert only(Directory, steps_for(wanted, found)) == []


def test_only_a_certificate_is_shared_between_users():
    line = "ssl.truststore.location=/etc/kafka/ca.pem"
    both = {"server.properties": line, "sql.properties": line}
    steps = steps_for(having({**both, "ca.pem": "-----BEGIN CERTIFICATE-----"}), INSTALLED)
    assert [step.mode for step in only(File, steps) if step.path == CONFIG / "ca.pem"] == [0o644]
    with pytest.raises(OperationError, match="a file of its own"):
        steps_for(having({**both, "ca.pem": "-----BEGIN CERTIFICATE-----BEGIN PRIVATE KEY"}), INSTALLED)


def test_a_file_that_no_setting_names_is_reported():
    [note] = notes_for(changed("ca.pem"), INSTALLED)
    assert "ca.pem is not installed" in note


def test_a_file_that_has_left_the_folder_leaves_the_host():
    files = {"sql.env": "A=1", "users": "anna", "sql.properties": "barnabas.http.users.file=/etc/kafka/users"}
    before = after(steps_for(having(files), INSTALLED), INSTALLED)
    by_hand = File(CONFIG / "server.env", b"A=1")
    before = replace(before, files={**before.files, by_hand.path: by_hand})
    steps = steps_for(WANTED, before)
    assert only(Delete, steps) == [Delete(CONFIG / "sql.env"), Delete(CONFIG / "users")]
    assert steps.index(Check("sql")) < steps.index(only(Delete, steps)[0]) < steps.index(Start("sql", "restart"))
    assert only(Delete, steps_for(WANTED, after(steps, before))) == []
    [retired] = only(Retire, steps_for(having({"sql.properties": None}), before))
    assert CONFIG / "users" in retired.files


def test_a_part_is_retired_only_by_its_own_folder():
    wanted = replace(having({"server.properties": None, "node.pem": None}), data_directories=[])
    steps = steps_for(wanted, INSTALLED)
    assert ([step.part for step in only(Retire, steps)], only(AskCluster, steps)) == (["server"], [AskCluster(True)])
    other = replace(wanted, folder=Path("/root/other"))
    assert only(Retire, steps_for(other, INSTALLED)) == []
    assert "barnabas@server.service is not from this folder" in notes_for(other, INSTALLED)[0]


@pytest.mark.parametrize(("url", "is_written"), [("/srv/b", True), ("file:///srv/b", True), ("s3://srv/b", False)])
def test_a_backup_writes_only_to_its_folder(url, is_written):
    unit = service_text(having({"backup.properties": f"backup.url={url}"}), "backup")
    assert re.findall(r"^ReadWritePaths=(.*)", unit, re.MULTILINE) == ["/srv/b"] * is_written


@pytest.mark.parametrize("path", ["/home/anna/venv/bin/barnabas", "/tmp/x", "data", "/opt/a b", "/opt/%i"])
def test_paths_that_a_unit_cannot_use(path):
    with pytest.raises(OperationError, match="units"):
        check_path(Path(path), "it")
