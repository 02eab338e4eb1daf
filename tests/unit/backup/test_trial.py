"""The installation of a backup's timer tries its bucket."""

import json

import pytest

from barnabas.backup.saving import trial
from barnabas.backup.store import Store
from barnabas.cli.secure import unit_command
from barnabas.storage.bucket.errors import Refused, Unavailable
from tests.support.buckets import FaultyBucket


@pytest.fixture
def check(tmp_path, capsys):
    def check():
        (file := tmp_path / "backup.properties").write_text(f"bootstrap.servers=127.0.0.1:1\nbackup.url={tmp_path}/b\n")
        unit_command.main("check", "backup", str(file))
        outcome = json.loads(capsys.readouterr().out)
        return outcome["error"], outcome["warning"]

    return check


@pytest.fixture
def bucket(monkeypatch):
    faulty = FaultyBucket()
    monkeypatch.setattr(trial, "open_store", lambda *_: Store(faulty))
    return faulty


def test_the_trial_leaves_no_file(check, tmp_path):
    (tmp_path / "b").mkdir()
    assert check() == (None, None)
    assert [each for each in (tmp_path / "b").rglob("*") if each.is_file()] == []


def test_wrong_keys_stop_the_installation_and_an_outage_does_not(check, bucket):
    bucket.failing = Refused
    error, _ = check()
    assert "backup.env" in error
    bucket.failing = Unavailable
    error, warning = check()
    assert (error, "no backup is saved" in warning) == (None, True)


def test_keys_that_may_only_read_are_found(check, bucket):
    bucket.fails_write_check = True
    assert check() != (None, None)
