"""Translates other spellings of an argument into the one that a command declares.

These are the options of Kafka's own tools, kcat and rpk, and the forms that other `barnabas` commands use for the same
thing. Only unambiguous ones are translated. They do not appear in the help or in completions, so that users have only
one form to learn. A command's own options always take precedence.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final

from barnabas.cli.help.plain import PlainCommand, PlainGroup, path_of
from barnabas.operations.notation import is_duration, parse_duration

_PLURALS: Final[Mapping[str, str]] = {
    "topics": "topic",
    "groups": "group",
    "consumer-group": "group",
    "consumer-groups": "group",
    "shares": "share",
    "share-group": "share",
    "share-groups": "share",
    "dead-letter": "dead-letters",
    "dlq": "dead-letters",
    "transactions": "transaction",
    "configs": "config",
    "clusters": "cluster",
    "feature": "features",
    "reassign-partitions": "reassign",
    "reassignments": "reassign",
    "logs": "log",
    "schemas": "schema",
    "connectors": "connector",
    "acls": "acl",
    "users": "user",
    "quotas": "quota",
    "tokens": "token",
    "disks": "disk",
}
NOUNS: Final[Mapping[str, Sequence[str]]] = {other: (own,) for other, own in _PLURALS.items()}
VERBS: Final[Mapping[str, Sequence[str]]] = {
    "ls": ("list",),
    "rm": ("delete", "remove"),
    "remove": ("delete",),
    "delete": ("remove",),
    "show": ("describe",),
    "describe": ("show",),
}
SPELLINGS: Final[Mapping[str, Sequence[str]]] = {
    "--dry-run": ("--validate-only",),
    "--client-id": ("--client",),
    "--set": ("--config", "--add-config"),
    "--delete": ("--delete-config",),
    "--record-size": ("--message-size",),
    "--replication-factor": ("--replicas",),
    "--registry": ("--schema-registry",),
    "--topic": ("-t",),
    "--group": ("-g",),
}
"""Options, and the other spellings that every command with that option accepts."""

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
        "--since": ("--from",),
        "--to-datetime": ("--from",),
        "--by-duration": ("--from",),
        "--records": ("--max-records",),
        "-G": ("--group",),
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
    "reassign execute": {"--save": ("--save-current",)},
    "perf consume": {"--messages": ("--records",), "--max-records": ("--records",), "-n": ("--records",)},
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
    "--broker": "BROKER",
    "--controller": "CONTROLLER",
    "--subject": "SUBJECT",
    "--user": "USER",
}
"""Options whose value is the first positional argument of some commands, with the metavar of that argument."""
_NODE: Final = re.compile(r"(broker|controller)-(\d+)")


class Verb(PlainCommand):
    """A command that understands the options of other tools.

    The types are Any because newer versions of typer bundle click, and older ones import it.
    """

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Translate the arguments, and then let click parse them."""
        return super().parse_args(ctx, in_our_words(self, path_of(ctx), args))


class Group(PlainGroup):
    """The commands of one noun. Their options may come before them, and other tools' verbs are understood."""

    synonyms: Mapping[str, Sequence[str]] = VERBS
    verbs_as_options = True
    """Whether `--describe` may mean `describe`, as in Kafka's tools."""

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Like click's method, but also accepts aliases."""
        return super().get_command(ctx, self.own_name(ctx, cmd_name))

    def own_name(self, ctx: Any, name: str) -> str:
        """Our name for a command."""
        names = self.list_commands(ctx)
        return next((each for each in (name, *self.synonyms.get(name, ())) if each in names), name)

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Move the command in front of its options, and then let click parse them."""
        return super().parse_args(ctx, command_first(args, self.list_commands(ctx) if self.verbs_as_options else ()))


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


def in_our_words(command: Any, path: str, words: Sequence[str]) -> list[str]:
    """The arguments of a command with other spellings replaced; `path` is its name as in `topic create`."""
    options = {
        name: option
        for option in command.params
        if option.param_type_name == "option"
        for name in (*option.opts, *option.secondary_opts)
    }
    spelt = {other: (own,) for own, others in SPELLINGS.items() for other in others}
    known = {**spelt, **_CLUSTER, **_OPTIONS.get(path, {})}
    subject = next((kind_of(each) for each in command.params if each.param_type_name == "argument"), None)
    first: list[str] = []
    ours: list[str] = []
    rest = iter(words)
    for word in rest:
        name, equals, value = word.partition("=")
        values = iter([value]) if equals else _next(rest)
        if word == "--":
            ours += [word, *rest]
        elif not word.startswith("-"):
            ours.append(_value(subject, word))
        elif name in options or (name in known and len(known[name]) == 1 and known[name][0] in options):
            own = name if name in options else known[name][0]
            if options[own].is_flag:
                ours.append(own + equals + value)
            else:
                ours += [own, *(_value(kind_of(options[own]), each) for each in values)]
        elif name in known and (not known[name] or known[name][0] in options):
            ours += known[name]
        elif subject is not None and _ARGUMENTS.get(name) == subject:
            first += [_value(subject, each) for each in values]
        else:
            ours.append(word)
    return [*first, *ours]


def kind_of(parameter: Any) -> str:
    """What an option or argument takes: TOPIC, BROKER, SECONDS, ..."""
    text: str = "BROKER" if parameter.name == "broker" else parameter.metavar or parameter.name.upper()
    return re.split(r"[^A-Z_]", text.lstrip("["))[0]


def _value(kind: str | None, text: str) -> str:
    """`2m` is a number of seconds too, and `broker-2` is a broker's id."""
    if kind == "SECONDS" and is_duration(text):
        return str(parse_duration(text, kind) / 1000)
    node = _NODE.fullmatch(text)
    return node[2] if node is not None and node[1].upper() == kind else text


def _next(words: Iterator[str]) -> Iterator[str]:
    """The value of an option, if there is one."""
    for word in words:
        yield word
        return
