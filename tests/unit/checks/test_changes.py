"""The check finds the change, and the tests that belong to it."""

import os
import subprocess

import pytest

from tests.support import changes, seed

TESTS = changes.ROOT / "tests"
ENTRIES = {entry for row in changes.TESTS_OF.values() for entry in row.split()}


def test_each_source_folder_has_a_row():
    packages = {path.name for path in (changes.ROOT / "src" / "barnabas").iterdir() if path.name[0] not in "_."}
    assert packages - {"py.typed"} - changes.TESTS_OF.keys() == set()


def test_each_path_in_the_table_exists():
    places = (changes.ROOT, changes.ROOT / "src" / "barnabas")
    assert [key for key in changes.TESTS_OF if not any((place / key).exists() for place in places)] == []
    assert [entry for entry in ENTRIES if not any(TESTS.glob(entry))] == []


def test_some_row_leads_to_each_costly_test():
    files = [path for path in TESTS.rglob("test_*.py") if path.parent.name != "checks"]
    costly = [path.relative_to(changes.ROOT).as_posix() for path in files if b"mark.costly" in path.read_bytes()]
    assert [file for file in costly if not any(changes.covers(entry, file) for entry in ENTRIES)] == []


@pytest.fixture
def commit(tmp_path, monkeypatch):
    """Commits changes of these files, in a repository that begins with the previous release."""

    def git(*words, **variables):
        command = ["git", "-c", "user.name=Ada", "-c", "user.email=ada@example.com", "-c", "commit.gpgsign=no", *words]
        return subprocess.check_output(command, cwd=tmp_path, env=os.environ | variables, text=True).strip()

    def commit(*files, at="2027-01-31T12:00:00Z"):
        for name in files:
            with (tmp_path / name).open("a") as file:
                file.write(f"{name}\n")
        git("add", ".")
        git("commit", "--no-verify", "--message", "Change", GIT_COMMITTER_DATE=at)
        return git("log", "-1", "--format=%h")

    git("init")
    commit("older", at="2027-01-01T12:00:00Z")
    monkeypatch.setattr(changes, "PREVIOUS_COMMIT", commit("released", at="2027-01-31T11:00:00Z"))
    monkeypatch.setattr(changes, "ROOT", tmp_path)
    monkeypatch.setattr(seed, "ROOT", tmp_path)
    monkeypatch.delenv("SINCE", raising=False)
    return commit


def test_the_change_reaches_no_further_back_than_the_release(commit, tmp_path):
    commit("one")
    commit("two")
    (tmp_path / "older").write_text("not committed")
    (tmp_path / "new").touch()
    assert changes.changed_files() == {"one", "two", "older", "new"}


def test_the_change_is_the_day_before_the_last_commit_unless_a_commit_is_given(commit, monkeypatch):
    commit("one", at="2027-02-01T11:59:00Z")
    since = commit("two", at="2027-02-01T12:01:00Z")
    commit("three", at="2027-02-02T12:00:00Z")
    assert changes.changed_files() == {"two", "three"}
    monkeypatch.setenv("SINCE", since)
    assert changes.changed_files() == {"three"}


def test_a_file_that_moves_changes_both_folders(commit, tmp_path):
    (tmp_path / "older").rename(tmp_path / "moved")
    commit()
    assert changes.changed_files() == {"older", "moved"}


@pytest.mark.parametrize(
    ("changed", "wanted"),
    [
        ("README.md", ""),
        ("broker/repair/wiring.py", "cluster/failures simulation/year"),
        ("src/barnabas/bridge/program.py tests/simulation/year/test_it.py", "cluster/bridge simulation/year"),
    ],
)
def test_changed_files_lead_to_their_tests(changed, wanted, monkeypatch):
    def files(folders):
        return {f"tests/{folder}/test_it.py" for folder in folders.split()}

    monkeypatch.setattr(changes, "changed_files", changed.split)
    assert changes.of_the_change(files("cluster/bridge cluster/failures cluster/sql simulation/year")) == files(wanted)


def test_the_seed_is_the_date_of_the_last_commit_in_utc_unless_one_is_given(commit, monkeypatch):
    commit("one", at="2027-02-01T23:30:00-05:00")
    monkeypatch.delenv("TEST_SEED")
    assert seed.seed() == 20270202
    monkeypatch.setenv("TEST_SEED", "7")
    assert seed.seed() == 7
    monkeypatch.setenv("TEST_SEED", "today")
    with pytest.raises(SystemExit, match="TEST_SEED must be a number"):
        seed.seed()
