"""Whether Apache Kafka and Barnabas say the same in a case."""

from __future__ import annotations

import pprint
import re
import secrets
import traceback
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import pytest

from barnabas.protocol.messages.produce import ProduceRequest
from barnabas.protocol.schema import load_own_tags, snake_case
from tests.interop.comparison.answers import without_additions
from tests.interop.comparison.case import SAID_AT_THE_END, Case
from tests.interop.comparison.judge import Judge
from tests.interop.comparison.requests.build import list_offsets
from tests.interop.comparison.talk import Side, Talk

DIFFERENCES: Final = Path(__file__).resolve().parents[3] / "docs" / "reference" / "differences.md"
TRIES: Final = 3
"""Apache Kafka answers some requests before others have taken effect, by chance and by load. Then answers differ, or a
case cannot prepare what it asks about. What happens once is said at the end of the tests; it counts if it is so each
time."""
_OURS: Final = frozenset(
    snake_case(tag["name"]) for place, tags in load_own_tags().items() if "Response" in place for tag in tags
)
"""Tagged fields that Apache Kafka does not have."""
_TOKEN: Final = re.compile(f"case[0-9a-f]{{8}}|{b'case'.hex()}[0-9a-f]{{16}}")


def compare(case: Case, judge: Judge, barnabas: Side | None, request: pytest.FixtureRequest) -> None:
    """Fail the test if an answer is not as it should be."""
    found: list[str] = []
    while len(found) < TRIES and (seen := difference(case, judge, barnabas, request)) is not None:
        found.append(seen)
    if len(found) == TRIES:
        tries = (f"Try {number} of {TRIES}:\n{seen}" for number, seen in enumerate(found, 1))
        pytest.fail("\n\n".join(tries), pytrace=False)
    request.node.user_properties += [(SAID_AT_THE_END, f"Differed, but not again: {case}:\n{seen}") for seen in found]


def difference(case: Case, judge: Judge, barnabas: Side | None, request: pytest.FixtureRequest) -> str | None:
    """What is not as it should be when the case is gone through once; None if all is well."""
    token = new_token()
    recorded = judge.recorded(case)
    if recorded is None and not judge.is_always_asked:
        request.node.user_properties += [(SAID_AT_THE_END, f"Not recorded, see `make recordings`: {case}")]
    sides = [judge.running() if recorded is None else None, barnabas]
    with ThreadPoolExecutor(len(sides)) as threads:
        try:
            answered, ours = threads.map(lambda side: side and transcript(case, side, token), sides)
        except (AssertionError, OSError):
            return f"The case could not be gone through:\n{traceback.format_exc()}"
    kafka = answered if recorded is None else recorded
    judge.keep(case, kafka)
    if request.config.getoption("--answers", default=False):
        print(text(kafka))
    if barnabas is None:
        return None
    ours = without_additions(ours, kafka)
    if case.difference is None:
        return "\n".join(differences(kafka, ours)) or None
    assert f"\n### {case.difference}\n" in DIFFERENCES.read_text(encoding="utf-8")
    return None if kafka != ours else f"there is no difference any more: remove {case.difference!r}"


def new_token() -> str:
    """Makes names unlike all others. In a transcript, every token reads `T`."""
    return f"case{secrets.token_hex(4)}"


class _SyncedTalk(Talk):
    """Consumers get records only after their sync. Only with acks=all does a response tell that it has ended."""

    def ask(self, request, version, **options):
        answer = super().ask(request, version, **options)
        if isinstance(request, ProduceRequest) and request.acks in (0, 1):
            self.wait_until(self._is_readable)
        return answer

    def _is_readable(self):
        requests = (list_offsets(self.name(), -1, replica_id=who)[0] for who in (-1, -2))
        return len({self.quietly(each, 5).topics[0].partitions[0].offset for each in requests}) == 1


def transcript(case: Case, side: Side, token: str) -> list[dict[str, Any]]:
    """What the cluster answers in this case."""
    talk = _SyncedTalk(side, token)
    with talk.closing:
        case.say(talk, case.version)
    return storable(talk.transcript)


def storable(value: Any) -> Any:
    """As JSON keeps it. The tokens of other cases go too, because some cases share a topic."""
    match value:
        case None | int() | float():
            return value
        case dict():
            return {storable(str(name)): storable(each) for name, each in value.items() if name not in _OURS}
        case list() | tuple():
            return [storable(each) for each in value]
        case set() | frozenset():
            return sorted(map(storable, value), key=repr)
        case memoryview():
            return storable(bytes(value))
        case _:
            return _TOKEN.sub("T", value if isinstance(value, str) else repr(value))


def text(answers: list[dict[str, Any]]) -> str:
    return pprint.pformat(answers, width=160, sort_dicts=False)


def differences(kafka: Any, barnabas: Any, path: str = "") -> Iterator[str]:
    """A line for each value that differs: where it stands, and what both have."""
    match kafka, barnabas:
        case dict(), dict() if kafka.keys() == barnabas.keys():
            for name in (name for name in kafka if name not in _OURS):
                yield from differences(kafka[name], barnabas[name], f"{path}.{name}" if path else str(name))
        case (list(), list()) | (tuple(), tuple()) if len(kafka) == len(barnabas):
            for index, pair in enumerate(zip(kafka, barnabas, strict=True)):
                yield from differences(*pair, f"{path}[{index}]")
        case _ if kafka != barnabas:
            yield f"{path}\n    Apache Kafka: {kafka!r:.500}\n    Barnabas:     {barnabas!r:.500}"
