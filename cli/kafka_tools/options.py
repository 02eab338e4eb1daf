"""Reads the options of Kafka's programs. An option that does nothing here is refused."""

from __future__ import annotations

import re
from argparse import ArgumentParser, Namespace
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NoReturn, TypeVar

import barnabas
from barnabas.cli.access import Access, Asked, resolve
from barnabas.cli.failures import UsageError
from barnabas.client.errors import BrokerError, ClientError

K = TypeVar("K")
V = TypeVar("V")


class Options(ArgumentParser):
    """The options of one program."""

    def __init__(self, program: str, purpose: str) -> None:
        super().__init__(prog=program, description=purpose, allow_abbrev=False)
        self.add_argument("--version", action="version", version=f"barnabas {barnabas.__version__}")

    def connecting(self, *, servers: Sequence[str] = (), config: Sequence[str] = ()) -> None:
        """Add the options that name the cluster, including their aliases in Kafka's program."""
        names = ("--bootstrap-server", "--bootstrap-servers", *servers)
        self.add_argument(*names, dest="bootstrap", required=True, metavar="HOST:PORT,...")
        self.add_argument("--command-config", *config, dest="command_config", type=Path, metavar="FILE")

    def actions(self, *names: str) -> None:
        """Add flags of which exactly one is required. Its name is stored as `action`."""
        group = self.add_mutually_exclusive_group(required=True)
        for name in names:
            group.add_argument(name, dest="action", action="store_const", const=name.removeprefix("--"))

    def flags(self, *names: str) -> None:
        for name in names:
            self.add_argument(name, action="store_true")

    def values(self, *names: str) -> None:
        """Add options that take a value."""
        for name in names:
            self.add_argument(name, metavar="VALUE")

    def numbers(self, *names: str) -> None:
        for name in names:
            self.add_argument(name, type=int, metavar="NUMBER")

    def lists(self, *names: str) -> None:
        """Add an option that may be repeated. All these names are aliases."""
        self.add_argument(*names, action="append", default=[], metavar="VALUE")

    def ignored(self, *names: str) -> None:
        """Add options that only tune Kafka's client, and are ignored here."""
        for name in names:
            self.add_argument(name, metavar="VALUE", help="has no effect here")

    def error(self, message: str) -> NoReturn:
        """argparse calls this for wrong usage."""
        raise UsageError(f"{message}; --help shows what works here")


def access_of(found: Namespace) -> Access:
    """How to reach the cluster that the options name."""
    return resolve(Asked(found.bootstrap, command_config=found.command_config))


def access_words(found: Namespace) -> list[str]:
    """The same, as options for a `barnabas` command."""
    config = [] if found.command_config is None else ["--command-config", str(found.command_config)]
    return ["--bootstrap", found.bootstrap, *config]


def option_words(found: Namespace, *names: str) -> list[str]:
    """The options among these that were given, unchanged. `barnabas` uses the same names for them."""
    words: list[str] = []
    for name in names:
        value = getattr(found, name.removeprefix("--").replace("-", "_"))
        if value is True:
            words.append(name)
        elif value not in (None, False):
            words += [f"{name}={each}" for each in (value if isinstance(value, list) else [value])]
    return words


def topic_pattern(text: str | None, option: str = "--topic") -> re.Pattern[str]:
    """The pattern for a topic option: regular expressions separated by commas. Without one, all topics match."""
    try:
        return re.compile(".*" if text is None else text.replace(",", "|"))
    except re.error as error:
        raise UsageError(f"{option} {text!r} is not a regular expression: {error}") from None


def good(answers: Mapping[K, V | BrokerError | ClientError]) -> dict[K, V]:
    """Return the answers, or raise the first error among them.

    The signature names both error types, because pyright would otherwise treat the narrower one as an answer.
    """
    found: dict[K, V] = {}
    for key, answer in answers.items():
        if isinstance(answer, ClientError):
            raise answer
        found[key] = answer
    return found


def all_good(errors: Iterable[BrokerError | None]) -> None:
    """Raise the first error, if there is one."""
    for error in errors:
        if error is not None:
            raise error
