"""What Apache Kafka answers in a case: from `recorded/`, or from Kafka itself if the case has changed since.

A recording counts only for the release, the settings and the code that it was made with.
"""

from __future__ import annotations

import hashlib
import json
import re
import sys
from collections.abc import Callable, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final

import pytest

from tests.interop.comparison.case import Case
from tests.interop.comparison.talk import Side
from tests.support.kafka.apache_kafka import RELEASE, ROOT

RECORDED: Final = Path(__file__).with_name("recorded")
_ASKING: Final = re.compile(r"\nfrom (tests\.\S*(?:\.cases|requests|\.talk|\.answers|_threads)\S*) import")
"""Imports of the modules that decide what is asked, and what is noted."""


class Judge:
    """Apache Kafka with these settings. `start` is called once, if a case needs the running cluster."""

    def __init__(
        self, folder: Path, settings: Mapping[str, str], start: Callable[[], Side], config: pytest.Config
    ) -> None:
        self.running = cache(start)
        self._folder = folder
        self._settings = settings
        self._rewrites = config.getoption("--rewrite")
        self.is_always_asked = self._rewrites or config.getoption("--ask-kafka") or config.getoption("--kafka", None)
        self._lines = cache(_lines)

    def recorded(self, case: Case) -> list[Any] | None:
        """None if Kafka must be asked."""
        fingerprint, answers = self._lines(self._file(case)).get(str(case), (None, None))
        return json.loads(answers) if fingerprint == self._fingerprint(case) and not self.is_always_asked else None

    def keep(self, case: Case, answers: list[Any]) -> None:
        """With `--rewrite`, record what Kafka has answered, and drop the stale lines of that file."""
        if not self._rewrites:
            return
        file, current = self._file(case), self._fingerprint(case)
        lines = self._lines(file)
        lines[str(case)] = current, json.dumps(answers, separators=(",", ":"))
        kept = (f"{name}\t{current}\t{text}\n" for name, (made, text) in sorted(lines.items()) if made == current)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("".join(kept), encoding="ascii")

    def _file(self, case: Case) -> Path:
        return self._folder / f"{'.'.join(case.say.__module__.split('.')[-2:])}.tsv"

    def _fingerprint(self, case: Case) -> str:
        sources = _sources(Path(sys.modules[case.say.__module__].__file__))
        return hashlib.sha256(json.dumps([RELEASE, self._settings, sources], sort_keys=True).encode()).hexdigest()[:12]


def _lines(file: Path) -> dict[str, tuple[str, str]]:
    lines = file.read_text(encoding="ascii").splitlines() if file.exists() else []
    return {name: (fingerprint, answers) for name, fingerprint, answers in (line.split("\t") for line in lines)}


@cache
def _sources(module: Path) -> str:
    text = module.read_text(encoding="utf-8")
    imported = [_sources(ROOT / f"{name.replace('.', '/')}.py") for name in _ASKING.findall(text)]
    return hashlib.sha256("".join([text, *imported]).encode()).hexdigest()
