"""What a running console keeps: the sessions of browsers, and the links to clusters."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

import trio

from barnabas.console.frame.links import Link, Links, gate_of
from barnabas.console.frame.plans import Plan
from barnabas.console.frame.rendering import Renderer
from barnabas.console.frame.trust import Age
from barnabas.console.settings import ConsoleSettings
from barnabas.service.web.sessions import Sessions, new_token
from barnabas.sql.search.pool import SearchPool

if TYPE_CHECKING:
    from barnabas.console.oidc.provider import Provider

_MAX_SESSIONS: Final = 10_000
_MAX_PLANS: Final = 8
_MAX_PLANS_OF_LINK: Final = 64
_MAX_CHARACTERS_OF_LINK: Final = 4_000_000
"""In the forms of a link's previews. A client can begin any number of sessions."""
_PLAN_SECONDS: Final = 900.0
_TIDY_SECONDS: Final = 10.0


@dataclass(frozen=True, slots=True)
class Message:
    """The outcome of an action, for the next page."""

    text: str
    command: str = ""
    age: Age = field(default_factory=Age)


@dataclass(frozen=True, slots=True)
class Preview:
    """A plan that waits for the user's word."""

    action: str
    plan: Plan
    link: Link
    age: Age
    characters: int


@dataclass(eq=False, slots=True)
class Session:
    """One browser."""

    logins: dict[str, Link] = field(default_factory=dict)
    """By the name of the cluster."""
    previews: OrderedDict[str, Preview] = field(default_factory=OrderedDict)
    message: Message | None = None

    def keep_plan(self, action: str, plan: Plan, link: Link, age: Age, characters: int) -> str:
        """Returns the key in `previews`."""
        key = new_token()
        self.previews[key] = Preview(action, plan, link, age, characters)
        if len(self.previews) > _MAX_PLANS:
            self.previews.popitem(last=False)
        return key

    def forget_old_plans(self) -> None:
        """The cluster has moved on since they were made, and they may hold a password or a large record."""
        for key, preview in list(self.previews.items()):
            if preview.age.seconds > _PLAN_SECONDS or preview.link.is_closed:
                del self.previews[key]


@dataclass(frozen=True, slots=True)
class Entry:
    """A line of the navigation."""

    name: str
    title: str
    path: str


def _provider(settings: ConsoleSettings) -> Provider | None:
    if settings.oidc is None:
        return None
    from barnabas.console.oidc.provider import Provider  # noqa: PLC0415 - it needs an extra

    return Provider(settings.oidc)


class Console:
    """All that visits share."""

    def __init__(self, settings: ConsoleSettings, navigation: Sequence[Entry], nursery: trio.Nursery) -> None:
        self.settings: Final = settings
        self.navigation: Final = navigation
        self.clusters: Final = {cluster.name: cluster for cluster in settings.clusters}
        self.renderer: Final = Renderer()
        self.links: Final = Links(settings, nursery)
        self.searches: Final = SearchPool(nursery)
        self.gates: Final = {cluster.name: gate_of(cluster) for cluster in settings.clusters}
        self.provider: Final = _provider(settings)
        self.sessions: Final = Sessions[Session](
            idle=settings.session_idle, lifetime=settings.session_lifetime, most=_MAX_SESSIONS
        )

    def make_room(self, link: Link, characters: int) -> None:
        """Forget the oldest previews of a link, so that one more fits, whose form has this size."""
        kept = [(each, key, own) for own in self.sessions for key, each in own.previews.items() if each.link is link]
        for count, (preview, key, session) in enumerate(sorted(kept, key=lambda each: each[0].age.seconds), 2):
            characters += preview.characters
            if count > _MAX_PLANS_OF_LINK or characters > _MAX_CHARACTERS_OF_LINK:
                del session.previews[key]

    async def keep_tidy(self) -> None:
        while True:
            await trio.sleep(_TIDY_SECONDS)
            self.tidy()

    def tidy(self) -> None:
        """End the sessions that have expired, and the links that nobody needs."""
        self.sessions.forget_ended(trio.current_time())
        for session in self.sessions:
            session.forget_old_plans()
        if self.settings.login:
            used = {link for session in self.sessions for link in session.logins.values()}
            self.links.close_unless(used.__contains__)
        else:
            self.links.close_unless(lambda link: link.streams > 0 or link.idle_seconds < self.settings.session_idle)
