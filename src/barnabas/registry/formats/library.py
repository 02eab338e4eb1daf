"""Parses schemas together with their references, and caches the most recent ones."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from importlib import import_module
from typing import Final, TypeAlias

from barnabas.installation import install_command
from barnabas.registry.compatibility import Parsed
from barnabas.registry.errors import invalid_schema, too_large
from barnabas.registry.long_work import result_of
from barnabas.registry.records import AVRO, LATEST, Schema
from barnabas.registry.state import State
from barnabas.registry.subjects import Subject

Parse: TypeAlias = Callable[[Schema, Mapping[str, str], bool], Parsed]
"""Takes a schema, the texts of its references by name (dependencies first), and whether to normalize it.

Raises ValueError with the reason.
"""
MODULES: Final[Mapping[str, str]] = {AVRO: "avro", "JSON": "json_schema", "PROTOBUF": "protobuf"}
_Key: TypeAlias = tuple[Schema, tuple[tuple[str, str], ...], bool]
"""The arguments of `Parse`. The number of a version would not do: it can be deleted, and given to another text."""
_MAX_KEPT: Final = 2_000_000
"""The cache's limit, in characters of schema text. Each character takes up to 20 bytes once parsed."""


@dataclass(frozen=True, slots=True)
class Limits:
    """Limits on a schema. They keep one request from holding up all others."""

    characters: int = 1_000_000
    references: int = 1000
    """Indirect references count too."""


class Library:
    def __init__(self, limits: Limits | None = None) -> None:
        self._limits: Final = limits or Limits()
        self._parsed: Final[OrderedDict[_Key, tuple[Parsed, int]]] = OrderedDict()
        """With the length of each."""
        self._characters = 0

    def parse(self, state: State, subject: Subject, schema: Schema, *, normalize: bool = False) -> Parsed:
        """Parse a schema of this subject, without its metadata and rules. Raises RegistryError if it makes no sense."""
        if schema.type not in MODULES:
            raise invalid_schema(f"Invalid schema type {schema.type}. Known are {', '.join(MODULES)}")
        self._check_length(schema)
        if schema.metadata or schema.rule_set:
            schema = replace(schema, metadata="", rule_set="")
        texts = self._texts(state, subject, schema)
        key = (schema, tuple(texts.items()), normalize)
        if key in self._parsed:
            self._parsed.move_to_end(key)
            return self._parsed[key][0]
        characters = len(schema.text) + sum(map(len, texts.values()))
        found = result_of(key, characters, partial(_parsed, schema, texts, normalize))
        self._check_length(found.schema)
        self._keep(key, found, characters)
        traits = found.traits
        if not (traits.flaw or traits.strict_flaw or traits.former_identities):  # these are facts about one spelling
            stored = characters - len(schema.text) + len(found.schema.text)
            self._keep((found.schema, key[1], False), found, stored)  # it will be wanted in its stored form, too
        return found

    def _keep(self, key: _Key, parsed: Parsed, characters: int) -> None:
        if key not in self._parsed:
            self._parsed[key] = parsed, characters
            self._characters += characters
        while self._characters > _MAX_KEPT:
            self._characters -= self._parsed.popitem(last=False)[1][1]

    def _check_length(self, schema: Schema) -> None:
        if len(schema.text) > self._limits.characters:
            raise too_large(f"(over {self._limits.characters} characters)")

    def _texts(self, state: State, subject: Subject, schema: Schema) -> dict[str, str]:
        """The texts of all schemas that this one references, each after its own dependencies."""
        texts: dict[str, str] = {}
        seen: set[tuple[Subject, int, str]] = set()
        # Use a stack, because references may nest deeper than Python's recursion limit.
        waiting = [(subject, reference, False) for reference in reversed(schema.references)]
        while waiting:
            owner, reference, is_ready = waiting.pop()
            used = owner.beside(reference.subject)
            key = (used, reference.version, reference.name)
            version = state.version(used, reference.version)
            if reference.version == LATEST:  # some registries stored it like this
                version = next(reversed(state.versions(used)), None)
            if version is None:
                where = f'subject "{reference.subject}" and version {reference.version}'
                raise invalid_schema(f"No schema reference found for {where}")
            if is_ready:
                texts.setdefault(reference.name, version.schema.text)
            elif key not in seen:
                seen.add(key)
                if len(seen) > self._limits.references:
                    raise invalid_schema(f"The schema needs more than {self._limits.references} others")
                waiting.append((owner, reference, True))
                waiting += [(used, each, False) for each in reversed(version.schema.references)]
        return texts


def _parsed(schema: Schema, texts: Mapping[str, str], normalize: bool) -> Parsed:
    try:
        parse: Parse = import_module(f"barnabas.registry.formats.{MODULES[schema.type]}").parse
        parsed = parse(schema, texts, normalize)
        parsed.schema.text.encode()  # JSON can express a lone surrogate, but no file can hold one
        return parsed
    except ImportError as error:
        advice = install_command("registry")
        reason = f"this registry cannot read schemas of type {schema.type}: {error}. It needs an extra: {advice}"
        raise invalid_schema(reason) from None
    except RecursionError:
        raise invalid_schema(f"Invalid schema of type {schema.type}, details: it is nested too deeply") from None
    except ValueError as error:
        raise invalid_schema(f"Invalid schema of type {schema.type}, details: {error}") from None
