"""Translates the options of Kafka's own tools, kcat and rpk into those of this command.

Only unambiguous options are translated. They do not appear in the help or in completions, so that users have only one
form to learn. A command's own options always take precedence.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final

from typer.core import TyperCommand, TyperGroup

NOUNS: Final[Mapping[str, str]] = {
    "topics": "topic",
    "groups": "group",
    "consumer-group": "group",
    "consumer-groups": "group",
    "transactions": "transaction",
    "configs": "config",
    "clusters": "cluster",
    "feature": "features",
    "reassign-partitions": "reassign",
    "reassignments": "reassign",
    "logs": "log",
    "schemas": "schema",
}
VERBS: Final[Mapping[str, str]] = {"ls": "list", "rm": "delete", "remove": "delete", "show": "describe"}

_CLUSTER: Final[Mapping[str, Sequence[str]]] = {
    "--bootstrap-server": ("--bootstrap",),
    "--bootstrap-servers": ("--bootstrap",),
    "--broker-list": ("--bootstrap",),
    "--brokers": ("--bootstrap",),
    "-b": ("--bootstrap",),
    "--consumer.config": ("--command-config",),
    "--producer.config": ("--command-config",),
}
_BEFORE_COMMANDS: Final = ("--bootstrap", "--profile", "--timeout", "--command-config", "--registry", *_CLUSTER)
"""Options with a value that may come before their command. --json may come there too."""
_OPTIONS: Final[Mapping[str, Mapping[str, Sequence[str]]]] = {
    "consume": {
        "--from-beginning": ("--from", "beginning"),
        "--offset": ("--from",),
        "-o": ("--from",),
        "--max-messages": ("--max-records",),
        "--num": ("--max-records",),
        "-n": ("--max-records",),
        "-c": ("--max-records",),
        "-p": ("--partition",),
        "-e": (),
    },
    "produce": {
        "--compression-codec": ("--compression",),
        "-z": ("--compression",),
        "-H": ("--header",),
        "-K": ("--key-separator",),
        "-p": ("--partition",),
    },
    "topic create": {
        "--replicas": ("--replication-factor",),
        "--replica-assignment": ("--assignment",),
        "-p": ("--partitions",),
        "-r": ("--replication-factor",),
        "-c": ("--config",),
    },
    "acl allow": {"--host": ("--from",), "--allow-host": ("--from",)},
    "acl deny": {"--host": ("--from",), "--deny-host": ("--from",)},
    "acl remove": {"--host": ("--from",)},
    "acl check": {"--host": ("--from",)},
    "topic alter": {"--replica-assignment": ("--assignment",)},
    "reassign generate": {"--broker-list": ("--brokers",), "--topics-to-move-json-file": ("--topics-file",)},
    "perf produce": {"--num-records": ("--records",), "-n": ("--records",)},
    "perf consume": {"--messages": ("--records",), "-n": ("--records",)},
    "perf end-to-end": {"-n": ("--records",)},
    "perf transactions": {"-n": ("--records",)},
}
"""For each command, the options of other tools and their translations."""
_ARGUMENTS: Final[Mapping[str, str]] = {
    "--topic": "TOPIC",
    "-t": "TOPIC",
    "--group": "GROUP",
    "-g": "GROUP",
    "--transactional-id": "TRANSACTIONAL_ID",
    "--reassignment-json-file": "PLAN",
}
"""Options of other tools whose values are positional arguments here, with the metavar of each argument."""


class Verb(TyperCommand):
    """A command that understands the options of other tools.

    The types are Any because newer versions of typer bundle click, and older ones import it.
    """

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Translate the arguments, and then let click parse them."""
        return super().parse_args(ctx, list(in_our_words(self, _path(ctx), args)))


class Group(TyperGroup):
    """The commands of one noun. Their options may come before them, and other tools' verbs are understood."""

    synonyms: Mapping[str, str] = VERBS
    verbs_as_options = True
    """Whether `--describe` may mean `describe`, as in Kafka's tools."""

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Like click's method, but also accepts aliases."""
        return super().get_command(ctx, self.own_name(ctx, cmd_name))

    def own_name(self, ctx: Any, name: str) -> str:
        """Our name for a command."""
        own = self.synonyms.get(name)
        return own if own is not None and name not in (names := self.list_commands(ctx)) and own in names else name

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Move the command in front of its options, and then let click parse them."""
        return super().parse_args(ctx, command_first(args, self.list_commands(ctx) if self.verbs_as_options else ()))


def _path(ctx: Any) -> str:
    """The names of a command without the program's: `topic create`."""
    names: list[str] = []
    while ctx.parent is not None:
        names.insert(0, ctx.info_name or "")
        ctx = ctx.parent
    return " ".join(names)


def command_first(words: Sequence[str], verbs: Collection[str]) -> list[str]:
    """Move the command to the front.

    `--bootstrap x topic ...` becomes `topic --bootstrap x ...`. If `describe` is one of the `verbs`,
    `--topic x --describe` becomes `describe --topic x`. The words are unchanged if they do not begin with one of these
    options, or if no command follows.
    """
    for index, word in enumerate(words[: words.index("--")] if "--" in words else words):
        if word.startswith("--") and word[2:] in verbs and words[0].startswith("-"):
            return [word[2:], *words[:index], *words[index + 1 :]]
    end = 0
    while end < len(words) and (length := _length(words[end])):
        end += length
    return [words[end], *words[:end], *words[end + 1 :]] if 0 < end < len(words) else list(words)


def _length(word: str) -> int:
    """The number of words in an option that may come before a command. 0 for any other word."""
    if word == "--json" or word.partition("=")[0] in _BEFORE_COMMANDS:
        return 1 if word == "--json" or "=" in word else 2
    return 0


def option_here(name: str) -> str:
    """Our name for a connection option."""
    return _CLUSTER.get(name, (name,))[0]


def in_our_words(command: Any, path: str, words: Sequence[str]) -> Iterator[str]:
    """The arguments of a command with other tools' options replaced; `path` is its name as in `topic create`."""
    takes_value = {
        name: not option.is_flag
        for option in command.params
        if option.param_type_name == "option"
        for name in (*option.opts, *option.secondary_opts)
    }
    known = {**_CLUSTER, **_OPTIONS.get(path, {})}
    arguments = [each.metavar for each in command.params if each.param_type_name == "argument"]
    rest = iter(words)
    for word in rest:
        if word == "--":
            yield word
            yield from rest
            return
        name, equals, value = word.partition("=")
        if not word.startswith("-") or name in takes_value:
            yield word
            if takes_value.get(name) and not equals:
                yield from _next(rest)
        elif name in known and (not known[name] or known[name][0] in takes_value):
            yield from known[name]
            if len(known[name]) == 1:
                yield from [value] if equals else _next(rest)
        elif name in _ARGUMENTS and arguments == [_ARGUMENTS[name]]:
            yield from [value] if equals else _next(rest)
        else:
            yield word


def _next(words: Iterator[str]) -> Iterator[str]:
    """The value of an option, if there is one."""
    for word in words:
        yield word
        return
