"""Caches the cluster's responses briefly, so that ten open browsers cost it no more than one.

A question runs in the background. A page waits for it only briefly, so a dead broker does not hold up the page.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Hashable
from math import inf
from typing import Any, Final, TypeVar

import trio

from barnabas.client.admin import Admin
from barnabas.console.frame.links import Link
from barnabas.console.frame.plans import Plan
from barnabas.console.frame.problems import Problem, explain, is_expected
from barnabas.console.frame.trust import Age
from barnabas.console.frame.visit import Visit
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

T = TypeVar("T")

FRESH_SECONDS: Final = 3.0
_TIMEOUT: Final = 1 / 6
"""The part of the cluster's timeout for which pages wait. After that, they show at once that there is no response."""
_UNCLAIMED_SECONDS: Final = 60.0
"""How long a slow response is kept for the page that gave up on it, and will ask again."""
_MAX_RESULTS: Final = 64


class NoResultYet(Problem):
    """The question is still open. A page that is live shows the response when it comes."""

    def __init__(self) -> None:
        super().__init__(
            "The cluster has not answered yet.", status=503, advice="The overview shows whether a broker is down."
        )


class _PendingResult:
    def __init__(self, awaited_until: float) -> None:
        self.awaited_until: Final = awaited_until
        self.has_come: Final = trio.Event()
        self.value: Any = None
        self.until = inf
        self.age: Final = Age()

    def is_stale(self, trust: float) -> bool:
        return self.has_come.is_set() and not isinstance(self.value, Problem) and self.age.seconds >= trust


class Recent:
    """The recent responses for one link. Each change through the console forgets them."""

    def __init__(self, link: Link) -> None:
        self._link: Final = link
        self._results: dict[Hashable, _PendingResult] = {}
        self._open = 0
        link.after_change.insert(0, self._forget)  # the others may use up the time

    async def get(self, key: Hashable, ask: Callable[[Admin], Awaitable[T]], seconds: float) -> T | Problem:
        """The response to `ask`, which `key` names, or why there is none."""
        now = trio.current_time()
        self._results = {
            name: each
            for name, each in self._results.items()
            if each.until > now and not each.is_stale(self._link.trust)
        }
        if (response := self._results.get(key)) is None:
            if self._open >= _MAX_RESULTS:
                return NoResultYet()
            if len(self._results) >= _MAX_RESULTS:
                del self._results[min(self._results, key=lambda name: self._results[name].until)]
            response = self._results[key] = _PendingResult(now + self._link.cluster.timeout * _TIMEOUT)
            self._open += 1
            self._link.start_soon(self._ask, response, ask, seconds)
        with trio.move_on_at(response.awaited_until):
            await response.has_come.wait()
        if not response.has_come.is_set():
            return NoResultYet()
        response.until = min(response.until, trio.current_time() + seconds)
        value: T | Problem = response.value
        return value

    async def _ask(self, response: _PendingResult, ask: Callable[[Admin], Awaitable[object]], seconds: float) -> None:
        try:
            response.value = await ask(self._link.admin)
            response.age.on_response()
        except Exception as error:  # to raise it would close the link, and end the jobs of all who share it
            if not is_expected(error):
                log.exception("a question to the cluster failed")
            response.value = explain(error)
        finally:
            self._open -= 1
        response.until = trio.current_time() + max(seconds, _UNCLAIMED_SECONDS)
        response.has_come.set()

    async def _forget(self, plan: Plan) -> None:
        self._results = {}


async def recently(
    visit: Visit, key: Hashable, ask: Callable[[Admin], Awaitable[T]], *, seconds: float = FRESH_SECONDS
) -> T | Problem:
    """What `ask` returned at most `seconds` ago for the same key and credentials, or the problem to show instead."""
    return await visit.shared(Recent).get(key, ask, seconds)
