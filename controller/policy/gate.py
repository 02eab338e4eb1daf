"""Holds back the requests that need OPA's verdicts. The controller decides all others meanwhile.

The requests take turns, so that they cannot outdate each other's verdicts. Between requests the gate checks that OPA
works, for `barnabas doctor`. While OPA is silent, only those checks wait for it, and requests are refused at once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from math import inf
from typing import Final, TypeAlias

import trio

from barnabas.controller.policy.opa import NoDecision, Opa, Silent
from barnabas.controller.policy.verdicts import Verdicts
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_HEALTH_CHECK: Final = b'{"input":{"operation":"health_check"}}'
_CHECK_SECONDS: Final = 10.0
_RECHECK_SECONDS: Final = 1.0
_AT_ONCE: Final = 8

Attempt: TypeAlias = Callable[[], None]
"""Decides a request. If that leaves questions open, it has no effect."""


class PolicyGate:
    def __init__(self, opa: Opa) -> None:
        self.url: Final = opa.url
        self.trouble: str | None = None
        """Why OPA does not decide."""
        self._opa: Final = opa
        self._silence: Silent | None = None
        self._check_at = -inf
        self._waiting, self._turns = trio.open_memory_channel[tuple[Verdicts, Attempt]](inf)

    def admit(self, verdicts: Verdicts, attempt: Attempt) -> None:
        """Repeat the attempt, now or later, until it has all the verdicts that it needs."""
        if self._needs_opa(verdicts, attempt):
            self._waiting.send_nowait((verdicts, attempt))

    async def run(self) -> None:
        """Serve until cancelled."""
        while True:
            turn = None
            refuses_the_rest = self._silence is not None and self._turns.statistics().current_buffer_used > 0
            with trio.move_on_at(inf if refuses_the_rest else self._check_at):
                turn = await self._turns.receive()
            if turn is None:
                await self._check_health()
                continue
            while self._needs_opa(*turn):
                await self._ask(turn[0])

    def _needs_opa(self, verdicts: Verdicts, attempt: Attempt) -> bool:
        while True:
            verdicts.open.clear()
            attempt()
            if not verdicts.open or self._silence is None:
                return bool(verdicts.open)
            verdicts.known.update(dict.fromkeys(verdicts.open, _refusal(self._silence)))

    async def _ask(self, verdicts: Verdicts) -> None:
        async def ask_each(documents: Iterator[bytes]) -> None:
            for document in documents:
                try:
                    verdicts.known[document] = await self._opa.refusal(document)
                except NoDecision as error:
                    verdicts.known[document] = _refusal(error)
                    log.warning("a change is refused, because OPA has not decided", url=self.url, reason=str(error))
                    self._check_at = -inf
                    if isinstance(error, Silent):
                        self.trouble, self._silence = str(error), error
                if self._silence is not None:
                    return

        documents = iter(verdicts.open)
        async with trio.open_nursery() as nursery:
            for _ in range(min(_AT_ONCE, len(verdicts.open))):
                nursery.start_soon(ask_each, documents)

    async def _check_health(self) -> None:
        before = self.trouble
        try:
            await self._opa.refusal(_HEALTH_CHECK)
        except NoDecision as error:
            self.trouble, self._silence = str(error), error if isinstance(error, Silent) else None
        else:
            self.trouble = self._silence = None
        if self.trouble is not None and self.trouble != before:
            log.error("OPA does not decide, so changes of topics are refused", url=self.url, reason=self.trouble)
        elif self.trouble != before:
            log.info("OPA decides again", url=self.url)
        self._check_at = trio.current_time() + (_CHECK_SECONDS if self.trouble is None else _RECHECK_SECONDS)


def _refusal(error: NoDecision) -> str:
    return f"Open Policy Agent must allow this change, but {error}. Try again when it works."
