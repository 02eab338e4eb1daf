"""Holds the results against failures.toml, which explains each case that Barnabas does not pass."""

import tomllib
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

FAILURES = Path(__file__).with_name("failures.toml")
KINDS = {
    "internals": "read or change a Java broker's objects",
    "plugin": "load Java classes into a node",
    "wording": "expect Kafka's wording of a message",
    "difference": "meet a documented difference",
    "kafka": "fail on Apache Kafka too",
}


class Entry(NamedTuple):
    test: str
    """`CLASS`, `CLASS#METHOD`, or `CLASS#METHOD TEXT` for the variants whose name has the text."""
    kind: str
    why: str
    at: Sequence[str]
    """Where the cases stop, as in `Result.stopped_at`. A failure elsewhere has another cause."""
    heading: str | None = None
    """For a difference: where differences.md describes it."""
    races: bool = False
    """The test may pass, if it is quicker or slower than the node."""

    def covers(self, result):
        test_class, _, case = self.test.partition("#")
        method, _, variant = case.partition(" ")
        is_named = test_class == result.test_class and method in ("", result.method) and variant in result.case
        return is_named and (result.outcome != "failed" or result.stopped_at in self.at)


def entries(text):
    groups = tomllib.loads(text).get("failure", [])
    return [Entry(test, **{k: v for k, v in it.items() if k != "tests"}) for it in groups for test in it["tests"]]


class Verdict:
    def __init__(self, results, known):
        self._known = known
        # The shim skips a variant with combined nodes only if its twin with separate nodes happens to come first.
        separate = {(it.test_class, it.method) for it in results if "Raft-Isolated" in it.case}
        results = [it for it in results if "Raft-Combined" not in it.case or (it.test_class, it.method) not in separate]
        self._judged = [(it, next((entry for entry in known if entry.covers(it)), None)) for it in results]
        self.unexplained = [it for it, entry in self._judged if it.outcome == "failed" and not entry]
        self.passing = [it for it, entry in self._judged if it.outcome == "passed" and entry and not entry.races]

    def unused(self, classes):
        """The entries of these classes that name no case."""
        used = {entry.test for _, entry in self._judged if entry}
        return [it for it in self._known if it.test.partition("#")[0] in classes and it.test not in used]

    def counts(self):
        """A pass counts only with a node. A case that races counts as failed, so that each run has the same figures."""
        return Counter(
            entry.kind if entry and (it.outcome == "failed" or entry.races) else it.outcome
            for it, entry in self._judged
            if it.outcome != "skipped" and it.reason != "no node"
        )
