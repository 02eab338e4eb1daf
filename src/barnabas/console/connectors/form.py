"""Makes the inputs for a draft, and reads them back. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count
from typing import Any, Final

from barnabas.connect.connector_files import INITIAL_STATES
from barnabas.console.connectors.drafts import Draft
from barnabas.console.connectors.worker import CHAINS, Part, aliases_of, parts_of
from barnabas.console.frame import Field, Form, Problem
from barnabas.service.masking import MASK, shown_names

PREFIX: Final = "setting:"
_MAIN, _MORE, _OTHER = "Connector", "More settings", "Other settings"


class Inputs:
    def __init__(self, draft: Draft) -> None:
        self._draft: Final = draft
        self._masker: Final = draft.masker
        self._shown: Final = self._masker.masked()
        self._defined: Final = {each["name"]: each for each in draft.definitions}

    def fields(self, plugins: Sequence[Any]) -> Iterator[Field]:
        """Every setting that is set gets one. So do those that are defined, except a connector's least important."""
        draft, parts = self._draft, parts_of(self._draft.config)
        apart = {"name", "connector.class", *CHAINS, *(part.setting for part in parts)}
        names: dict[Part | None, list[str]] = {part: [] for part in (None, *parts)}
        for name in dict.fromkeys([*self._shown, *sorted(self._defined, key=lambda it: not self._is_required(it))]):
            if name not in apart:
                names[_owner(parts, name)].append(name)
        if not draft.stored:
            yield Field("name", "Name", default=draft.config.get("name", ""), section=_MAIN)
        for name in names[None]:
            if name in self._shown or self._is_required(name) or self._defined[name]["importance"] == "HIGH":
                yield self._field(name, _MAIN)
            elif self._defined[name]["importance"] == "MEDIUM":
                yield self._field(name, _MORE)
        for part in parts:
            yield from self._of_part(part, names[part], plugins)
        for chain, kind in CHAINS.items():
            section = "Transforms and predicates"
            if chain in self._shown:
                yield self._field(chain, section)
            choices = [("", "choose a class"), *_classes(plugins, kind).items()]
            yield Field(f"add:{chain}", f"Add a {chain[:-1]}", "select", choices=choices, section=section)
        yield Field("more", "Add settings", "textarea", help="A `name=value` on each line.", section=_OTHER)
        if passwords := [name for name in self._shown if self._is_password(name)]:
            yield Field("remove", "Remove secrets", "checkboxes", choices=passwords, section=_OTHER)
        if not draft.stored:
            states = [(state, state.lower()) for state in INITIAL_STATES]
            yield Field("initial_state", "It begins", "select", draft.initial_state, choices=states, section=_OTHER)

    def _of_part(self, part: Part, names: list[str], plugins: Sequence[Any]) -> Iterator[Field]:
        chosen, section = self._shown.get(part.setting, ""), part.title
        choices = {"": "none: remove it" if part.chain else "the worker's", **_classes(plugins, part.kind)}
        choices.setdefault(chosen, chosen)
        yield Field(PREFIX + part.setting, part.setting, "select", chosen, choices=[*choices.items()], section=section)
        fields = {name: self._field(name, section) for name in names}
        if part.chain == "transforms" and (predicates := aliases_of(self._draft.config, "predicates")):
            for name, help_text, values in (
                (f"{part.prefix}predicate", "It applies only to records for which this predicate holds.", predicates),
                (f"{part.prefix}negate", "Whether it applies to the other records instead.", ["true", "false"]),
            ):
                fields[name] = replace(self._field(name, section), help=help_text, choices=values)
        yield from fields.values()

    def _is_password(self, name: str) -> bool:
        """A reference to a secret gets an ordinary input."""
        return self._masker.is_secret(name) and self._shown.get(name, "") in ("", MASK)

    def _is_required(self, name: str) -> bool:
        definition = self._defined.get(name)
        return bool(definition and definition["required"] and definition["default_value"] is None)

    def _field(self, name: str, section: str) -> Field:
        definition, value = self._defined.get(name, {}), self._shown.get(name, "")
        help_text = "Required. " * self._is_required(name) + re.sub(
            "</?code>", "`", definition.get("documentation") or ""
        )
        if self._is_password(name):
            kept = " It is set. Leave the input empty to keep it." if value else ""
            return Field(PREFIX + name, name, "password", value, help_text + kept, section=section)
        return Field(
            PREFIX + name,
            name,
            "textarea" if "\n" in value or "\r" in value else "text",
            value,
            help_text,
            choices=("true", "false") if definition.get("type") == "BOOLEAN" else (),
            placeholder=definition.get("default_value") or "",
            section=section,
        )

    def read(self, form: Form) -> tuple[dict[str, str], Problem | None]:
        """A value that is as the form showed it stands for the draft's. An emptied input removes its setting."""
        before = self._draft.config
        config, real = dict(before), {label: name for name, label in shown_names(before).items()}
        for name in form.all("remove"):
            config.pop(real.get(name, name), None)
        for key, text in form.items:
            name, value = key.removeprefix(PREFIX), _lines(text)
            if key.startswith(PREFIX) and value != (
                "" if self._is_password(name) else _lines(self._shown.get(name, ""))
            ):
                name = real.get(name, name)
                config[name] = value
                if not value:
                    del config[name]
        config = _without_removed(config, before)
        problem = _add_lines(config, form.raw("more"))
        for chain in CHAINS:
            if added := form.text(f"add:{chain}"):
                _add_part(config, chain, added)
        name = before["name"] if self._draft.stored else form.raw("name", before.get("name", "")).strip()
        return config | {"name": name, "connector.class": before["connector.class"]}, problem


def _lines(text: str) -> str:
    return re.sub(r"\r\n?", "\n", text)


def _owner(parts: Sequence[Part], name: str) -> Part | None:
    """An alias may have a dot, and so begin like another."""
    return max((part for part in parts if name.startswith(part.prefix)), key=lambda it: len(it.prefix), default=None)


def _classes(plugins: Sequence[Any], kind: str) -> dict[str, str]:
    """Our worker has no separate kind for the converters of headers."""
    if kind == "header_converter" and all(each["type"] != kind for each in plugins):
        kind = "converter"
    names = {each["class"]: each["class"].rpartition(".") for each in plugins if each["type"] == kind}
    labels = {name: f"{short} ({package})" if package else short for name, (package, _, short) in names.items()}
    return dict(sorted(labels.items(), key=lambda pair: pair[1]))


def _without_removed(config: dict[str, str], before: dict[str, str]) -> dict[str, str]:
    parts = parts_of(before)
    for part in parts:
        if part.chain and part.setting in before and part.setting not in config:
            others = ",".join(alias for alias in aliases_of(config, part.chain) if alias != part.alias)
            config = {name: text for name, text in config.items() if name != part.chain and _owner(parts, name) != part}
            config |= {part.chain: others} if others else {}
    return config


def _add_part(config: dict[str, str], chain: str, plugin: str) -> None:
    short, aliases = plugin.rpartition(".")[2].partition("$")[0], aliases_of(config, chain)
    numbered = (f"{short}{number if number > 1 else ''}" for number in count(1))
    alias = next(each for each in numbered if each not in aliases and f"{chain}.{each}.type" not in config)
    config |= {chain: ",".join([*aliases, alias]), f"{chain}.{alias}.type": plugin}


def _add_lines(config: dict[str, str], text: str) -> Problem | None:
    """Unlike `Form.pairs`, this keeps the good lines and quotes no bad one."""
    wrong, seen = [], {"", "name", "connector.class"}
    for number, line in enumerate(_lines(text).split("\n"), 1):
        name, equals, value = (part.strip() for part in line.partition("="))
        if equals and name not in seen:
            config[name] = value
            seen.add(name)
        elif line.strip():
            wrong.append(f"line {number}")
    advice = "Each line must be `name=value`, with a name of its own. The other lines have inputs now."
    return Problem(f"These settings were not added: {', '.join(wrong)}.", 400, advice, "more") if wrong else None


def unused_notes(config: dict[str, str]) -> list[str]:
    """Java's worker accepts these settings without a word."""
    parts, notes = parts_of(config), []
    for name in shown_names(config).values():
        chain, part = name.partition(".")[0], _owner(parts, name)
        if part is None and chain in CHAINS and name != chain:
            notes.append(f"`{name}` has no effect, because `{chain}` does not name its {chain[:-1]}.")
        elif part and not part.chain and not config.get(part.setting):
            notes.append(f"Java's worker ignores `{name}` unless `{part.setting}` is set too.")
    return notes
