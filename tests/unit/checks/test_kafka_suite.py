"""The verdict of `make proof-kafka`, and its list of explained failures."""

from collections import Counter

import pytest

from tests.kafka_suite import figures
from tests.kafka_suite.__main__ import CLASSES
from tests.kafka_suite.results import Result, Table
from tests.kafka_suite.verdict import FAILURES, KINDS, Entry, Verdict, entries
from tests.support.kafka.apache_kafka import ROOT


def result(case, outcome, reason="Error: no @Test.java:7 @Test.java:3"):
    return Result("a.Test", case, outcome, "1.0", reason)


def entry(test, kind="plugin", **more):
    return Entry(test, kind, "a reason", ["Test.java:7", "NoSuchMethodError"], **more)


@pytest.mark.parametrize(
    ("test", "unexplained"),
    [
        ("a.Test", []),
        ("a.Test#testOne", ["testOneMore"]),
        ("a.Test#testOne =classic", ["testOne protocol=consumer", "testOneMore"]),
        ("a.TestToo", ["testOne protocol=classic", "testOne protocol=consumer", "testOneMore"]),
    ],
)
def test_an_entry_explains_only_what_it_names(test, unexplained):
    results = [result(it, "failed") for it in ("testOne protocol=classic", "testOne protocol=consumer", "testOneMore")]
    assert [it.case for it in Verdict(results, [entry(test)]).unexplained] == unexplained


@pytest.mark.parametrize(
    ("reason", "is_explained"),
    [
        ("[needs metrics] Internals: metrics @Test.java:7", True),
        ("[asked for share.version=0] NoSuchMethodError: roll", True),
        ("InterruptedException: sleep interrupted @Test.java:70", False),
        ("the JVM ended with 137", False),
    ],
)
def test_an_entry_explains_no_failure_elsewhere(reason, is_explained):
    assert is_explained != bool(Verdict([result("testOne", "failed", reason)], [entry("a.Test")]).unexplained)


def test_an_entry_must_not_pass_unless_it_races():
    results = [result("testOne", "passed"), result("testTwo", "passed")]
    verdict = Verdict(results, [entry("a.Test#testOne"), entry("a.Test#testTwo", "kafka", races=True)])
    assert verdict.passing == results[:1]
    assert verdict.counts() == {"passed": 1, "kafka": 1}


def test_an_entry_must_name_a_case_of_a_class_that_ran():
    known = [entry("a.Test#testGone"), entry("b.Test")]
    assert Verdict([result("testOne", "passed")], known).unused({"a.Test"}) == known[:1]


def test_only_cases_that_judge_a_node_count():
    results = [result("one", "passed"), result("two", "passed", "no node"), result("three", "skipped")]
    assert Verdict(results, []).counts() == {"passed": 1}


def test_combined_nodes_count_only_where_a_test_has_no_separate_ones():
    cases = ("one [1] Type=Raft-Combined", "one [1] Type=Raft-Isolated", "two [1] Type=Raft-Combined")
    assert Verdict([result(it, "passed") for it in cases], []).counts() == {"passed": 2}


def test_the_last_try_counts_also_after_a_resume(tmp_path):
    Table(tmp_path / "results").add(result("one", "failed", "a reason"))
    Table(tmp_path / "results").add(result("one", "passed"))
    assert Table(tmp_path / "results").last() == [result("one", "passed")]


def test_a_class_has_failed_until_one_of_its_cases_runs(tmp_path):
    table, broken = Table(tmp_path / "results"), result("(class)", "failed")
    table.add(broken)
    assert table.last() == [broken]
    table.add(result("one", "passed"))
    assert table.last() == [result("one", "passed")]


def test_each_entry_has_a_class_and_a_reason():
    differences = (ROOT / "docs" / "reference" / "differences.md").read_text()
    known = entries(FAILURES.read_text())
    assert len({it.test for it in known}) == len(known) > 0
    for it in known:
        assert it.test.partition("#")[0] in CLASSES, it
        assert it.kind in KINDS, it
        assert (it.kind == "difference") == (f"# {it.heading}\n" in differences), it


def test_other_counts_outdate_both_pages():
    readme, manual = figures.outdated(Counter(passed=1234, plugin=5)).values()
    assert "**1,234 of 1,239**" in readme
    assert "**1,234 of 1,239**" in manual
    assert f"|\n| 5 | {KINDS['plugin']} |\n\n" in manual
