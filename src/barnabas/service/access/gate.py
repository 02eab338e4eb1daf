"""Logs callers in, and ends their long responses when they lose the right to them."""

from __future__ import annotations

from collections.abc import AsyncIterator, Hashable, Mapping
from contextlib import asynccontextmanager
from math import ceil
from typing import Final
from weakref import WeakValueDictionary

import trio

from barnabas.client.background import Background
from barnabas.runtime.logging import get_logger
from barnabas.service.access.callers import NOBODY, Authority, Caller
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.permissions import NOT_IN_FILE, AccessError, Permission
from barnabas.service.access.policy import Access, LoginThrottle, Requirement, login_limits
from barnabas.service.access.users_file import User, has_password

log = get_logger(__name__)

FILE_USERS: Final = {"Barnabas-Users": "file"}
"""This header tells `doctor` that a service has a file of users."""
_WINDOW_SECONDS: Final = 300.0
_CONFIRM_SECONDS: Final = 2.0


class Gate:
    """With `users`, those log in. With an `authority`, Kafka's users do. Its methods raise AccessError."""

    def __init__(
        self, realm: str, users: Mapping[str, User], authority: Authority | None = None, attempts: int = 10
    ) -> None:
        self._users, self._attempts = users, attempts
        self._authority: Final = authority
        self._challenge: Final = {"WWW-Authenticate": f'Basic realm="{realm}"'}
        if users:
            self._challenge.update(FILE_USERS)
        self._throttle: Final = LoginThrottle(_WINDOW_SECONDS)
        self._turns: Final = WeakValueDictionary[Credentials, trio.Lock]()

    async def admit(self, authorization: str, peer: str, requirement: Requirement | None) -> Caller:
        """The caller of a route. A route that declares no requirement is closed."""
        if requirement is None:
            raise AccessError(403, "This route declares no permission, so nobody may use it.")
        if requirement is Access.PUBLIC or not (self._users or self._authority):
            return NOBODY
        if (credentials := Credentials.of_header(authorization)) is None:
            raise AccessError(401, "This server needs a user and the right password.", self._challenge)
        caller = await self.log_in(credentials, peer)
        if isinstance(requirement, Permission):
            await caller.require([requirement])
        return caller

    async def log_in(self, credentials: Credentials, peer: str) -> Caller:
        # A program's many first requests would all count as guesses while the cluster checks their one password.
        async with self._turns.setdefault(credentials, trio.Lock()):
            limits = self._limits(credentials, peer)
            if wait := ceil(self._throttle.attempt(limits, trio.current_time())):
                text = f"There were too many wrong passwords. Try again in {wait} s."
                raise AccessError(429, text, {"Retry-After": str(wait)})
            try:
                caller = await self.verify(credentials)
            except AccessError as error:
                if error.status != 401:
                    self._throttle.take_back(limits)
                    raise
                log.warning("login refused", user=credentials.name[:200], peer=peer)
                raise AccessError(401, str(error), self._challenge) from None
            self._throttle.take_back(limits)
        return caller

    def _limits(self, credentials: Credentials, peer: str) -> dict[Hashable, int]:
        """Only a new password is a guess. A signed token is none, nor is a stale password that comes again."""
        guess = ("guess", hash(credentials))
        if credentials.is_token or self._throttle.has_counted(guess, trio.current_time()):
            return {}
        return {guess: 1} | login_limits(peer, credentials.own.name, self._attempts)

    async def verify(self, credentials: Credentials) -> Caller:
        """Without a limit on attempts, so only for credentials that were good before."""
        if self._users and not credentials.is_token and has_password(self._users, credentials.name, credentials.secret):
            return Caller(credentials)
        if self._authority is None:
            raise AccessError(401, NOT_IN_FILE)
        await self._authority.granted(credentials)
        return Caller(credentials, self._authority)


@asynccontextmanager
async def while_allowed(caller: Caller) -> AsyncIterator[None]:
    """Cancels the block and raises AccessError once the brokers refuse the login, or something that was required.

    While no broker responds, the block goes on: it gets no records either.
    """
    refusals: list[AccessError] = []

    async def watch(working: trio.CancelScope) -> None:
        while not refusals:
            await trio.sleep(_CONFIRM_SECONDS)
            try:
                await caller.confirm()
            except AccessError as error:
                if error.status != 503:
                    refusals.append(error)
        working.cancel()

    async with Background() as nursery:
        with trio.CancelScope() as working:
            if caller.is_kafka_user:
                nursery.start_soon(watch, working)
            yield
    if refusals:
        raise refusals[0]
