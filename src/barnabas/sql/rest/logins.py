"""HTTP basic authentication, with a limit on wrong passwords."""

from __future__ import annotations

import base64
from collections.abc import Hashable
from math import ceil
from typing import Final
from weakref import WeakValueDictionary

import trio
from starlette.requests import Request

from barnabas.registry.rest.login import known_user
from barnabas.runtime.logging import get_logger
from barnabas.service.web.sessions import Guesses
from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.refusals import Refused, too_many, unauthenticated
from barnabas.sql.engine.session import User
from barnabas.sql.rest.settings import RestSettings

log = get_logger("barnabas.sql.rest")

_GUESS_SECONDS: Final = 300.0
_LONGEST: Final = 8192
_NEEDED: Final = "This server needs a user and the right password."


class Logins:
    def __init__(self, settings: RestSettings) -> None:
        self._settings: Final = settings
        self._guesses: Final = Guesses(_GUESS_SECONDS)
        self._turns: Final = WeakValueDictionary[str, trio.Lock]()

    async def user_of(self, request: Request, engine: Engine) -> User | None:
        """None if the caller has the server's own permissions. Raises Refused."""
        if not (self._settings.has_kafka_login or self._settings.users):
            return None
        header = request.headers.get("authorization", "")
        name, password = _credentials(header)
        peer = request.client.host if request.client else ""
        # The limit of a user alone is the highest, so that strangers cannot easily lock a user out.
        limits: dict[Hashable, int] = {("both", peer, hash(name)): 10, ("peer", peer): 100, ("user", hash(name)): 200}
        # A program's many first requests would all count as guesses while the cluster checks their one password.
        async with self._turns.setdefault(header, trio.Lock()):
            if wait := self._guesses.attempt(limits, trio.current_time()):
                raise too_many(f"There were too many wrong passwords. Try again in {ceil(wait)} s.")
            try:
                user = await self._checked(engine, header, name, password)
            except Refused as refusal:
                if refusal.status == 401:
                    log.warning("login refused", user=name, peer=peer)
                else:
                    self._guesses.take_back(limits)
                raise
        self._guesses.take_back(limits)
        return user

    async def _checked(self, engine: Engine, header: str, name: str, password: str) -> User | None:
        if self._settings.has_kafka_login:
            return await engine.log_in(name, password)
        if known_user(header, self._settings.users) is None:
            raise unauthenticated(_NEEDED)
        return None


def _credentials(header: str) -> tuple[str, str]:
    scheme, _, given = header.partition(" ")
    try:
        login = base64.b64decode(given.strip(), validate=True)
    except ValueError:
        raise unauthenticated(_NEEDED) from None
    try:
        text = login.decode()
    except UnicodeDecodeError:
        text = login.decode("latin-1")  # as Python's requests sends it
    name, _, password = text.partition(":")
    if scheme.lower() != "basic" or not name or not password or len(text) > _LONGEST:
        raise unauthenticated(_NEEDED)
    return name, password
