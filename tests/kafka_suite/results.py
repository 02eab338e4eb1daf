"""The outcome of each case, and the table that keeps them."""

import re
import threading
from typing import NamedTuple

WHOLE_CLASS = "(class)"


class Result(NamedTuple):
    test_class: str
    case: str
    """The method, and after a space its variant. WHOLE_CLASS if the class itself has failed."""
    outcome: str
    """`passed`, `failed`, or `skipped` by the test's own choice."""
    seconds: str
    reason: str
    """Why it has failed. `no node` if it has passed without a node of Barnabas."""

    @property
    def method(self):
        return self.case.partition(" ")[0]

    @property
    def stopped_at(self):
        """The line of the test's source at which it has failed, or else the first word of the reason."""
        line = re.search(r" @(\w+\.(?:java|scala):\d+)", self.reason)
        return line[1] if line else re.sub(r"^(\[.*?\] )*", "", self.reason).partition(":")[0]


class Table:
    """A file with a line for each try of a case. The last try counts."""

    def __init__(self, path):
        self._path, self._lock = path, threading.Lock()
        lines = path.read_text().split("\n")[:-1] if path.exists() else []
        self.tries = [Result(*line.split("\t")) for line in lines]

    def add(self, result):
        with self._lock, self._path.open("a") as file:
            file.write("\t".join(result) + "\n")
            self.tries.append(result)

    def last(self):
        last = {}
        for it in list(self.tries):
            last.pop((it.test_class, WHOLE_CLASS), None)  # the class has run since
            last[it.test_class, it.case] = it
        return list(last.values())
