"""The verdict that follows from a log's findings."""

import pytest

from barnabas.storage.log.verdict import Corruption, Findings, Gap, Verdict, judge


@pytest.mark.parametrize(
    ("found", "verdict", "flaw"),
    [
        (Findings(5, 5), Verdict.WHOLE, None),
        (Findings(6, 5), Verdict.WHOLE, None),
        (Findings(4, 5), Verdict.TORN_TAIL, None),
        (Findings(4, 5, has_lost_end=True), Verdict.INCOMPLETE, None),
        (Findings(has_lost_end=True), Verdict.INCOMPLETE, None),
        (Findings(5, 5, gaps=(Gap(1, 2),)), Verdict.INCOMPLETE, "there is no segment for the offsets from 1 up to 2"),
        (Findings(4, 5, gaps=(Gap(1, 2),), corruption=Corruption("bad")), Verdict.INCOMPLETE, "bad"),
        (Findings(has_lost_end=True, is_foreign=True), Verdict.FOREIGN, None),
    ],
)
def test_the_worst_finding_decides(found, verdict, flaw):
    assert (judge(found), found.flaw) == (verdict, flaw)
