"""A recording stands in for Apache Kafka only while nothing that it depends on has changed."""

from types import SimpleNamespace

import pytest

from tests.interop.comparison import judge
from tests.interop.comparison.case import Case
from tests.interop.comparison.talk import Side
from tests.interop.comparison.verdict import TRIES, compare, difference

CASE = Case("name", 1, lambda talk, _: talk.note("name", (talk.side.name.encode(), talk.name())), None)


@pytest.fixture
def compared(tmp_path):
    """Kafka has once answered "then". Now it would answer "now"."""

    def compared(ours, *options, kafka="now", **settings):
        config = SimpleNamespace(getoption=lambda name, default=None: name in options)
        request = SimpleNamespace(config=config, node=SimpleNamespace(user_properties=[]))
        judging = judge.Judge(tmp_path, settings, lambda: Side(kafka, []), config)
        return difference(CASE, judging, Side(ours, []), request)

    assert compared("then", "--rewrite", kafka="then") is None
    return compared


def test_the_recording_decides_unless_kafka_is_wanted(compared):
    assert compared("then") is None
    assert "then" in compared("now")
    assert compared("now", "--ask-kafka") is None


def test_other_settings_need_kafka(compared):
    assert compared("now", retention="1") is None


def test_another_release_needs_kafka(compared, monkeypatch):
    monkeypatch.setattr(judge, "RELEASE", "5.0.0")
    assert compared("now") is None


def test_a_change_in_an_imported_module_needs_kafka(compared, monkeypatch, tmp_path):
    talk = tmp_path / "tests" / "interop" / "comparison" / "talk.py"
    talk.parent.mkdir(parents=True)
    talk.write_text("# changed")
    monkeypatch.setattr(judge, "ROOT", tmp_path)
    monkeypatch.setattr(judge, "_sources", judge._sources.__wrapped__)
    assert compared("now") is None


def test_a_failure_shows_every_try():
    tries = iter(range(TRIES))
    case = Case("name", 1, lambda talk, _: talk.note("name", f"answer {next(tries)}"), None)
    kafka = SimpleNamespace(recorded=lambda _: [{"name": "recorded"}], keep=lambda *_: None)
    request = SimpleNamespace(config=SimpleNamespace(getoption=lambda name, default: default))
    with pytest.raises(pytest.fail.Exception) as failure:
        compare(case, kafka, Side("Barnabas", []), request)
    assert all(f"answer {number}" in str(failure.value) for number in range(TRIES))
