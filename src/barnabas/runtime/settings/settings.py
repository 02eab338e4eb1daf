"""A node's settings. Environment variables override the properties file, and `--override name=value` overrides both.

Names, types, defaults and legal values are Kafka's (see `definitions`). All mistakes are found before anything starts.
Each is reported on its own line, with its location. `unread` lists the settings that no part of this node has read.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from itertools import chain, starmap
from operator import itemgetter
from pathlib import Path
from typing import Final, TypeAlias, TypeVar

import msgspec
from msgspec.structs import replace

from barnabas.metadata.topic_configs import KAFKA_DEFAULTS
from barnabas.protocol.errors import LocalProtocolError
from barnabas.runtime.settings.bitnami_variables import BITNAMI_PREFIX
from barnabas.runtime.settings.config_providers import ConfigProviders
from barnabas.runtime.settings.definitions import Definition, Value, is_unneeded, node_definitions, value_text
from barnabas.runtime.settings.properties import BACKSLASH_HINT, Property, may_be_secret, read_properties
from barnabas.runtime.settings.provided_values import hidden
from barnabas.runtime.settings.repeats import overridden_lines
from barnabas.runtime.settings.variables import (
    KAFKA_PREFIX,
    OWN_PREFIX,
    kafka_variables,
    lost_protection,
    may_protect,
    own_variables,
    password_files,
    read_password,
)

T = TypeVar("T")

# The getters are named after their types, which hides those names inside the class.
_Int: TypeAlias = int
_Float: TypeAlias = float
_Bool: TypeAlias = bool
_Str: TypeAlias = str
_StrList: TypeAlias = list[str]

HIDDEN: Final = "[hidden]"
CONFIG_PROVIDERS: Final = "config.providers"
# Kafka checks only the prefix of these names. The rest is the name of a listener, a mechanism, or a plugin's own
# setting.
_OPEN_PREFIXES: Final = ("listener.name.", "config.providers.", "rsm.config.", "rlmm.config.")


class SettingsError(Exception):
    """The settings cannot be used. `mistakes` has a line for each reason, with its place if there is one."""

    def __init__(self, mistakes: Sequence[str]) -> None:
        self.mistakes: Final = [hidden(mistake) for mistake in mistakes]
        self.unhidden: Final = list(mistakes)
        """The same lines, which may still quote what config providers gave."""
        super().__init__("\n".join(self.mistakes))


class Given(msgspec.Struct, frozen=True):
    """A setting with its text and its place: `file:line`, a variable or `--override`.

    `problem` says why there is no valid setting at this place. If a config provider gave a part of the text,
    `reference` is the text as it was written. Only that may be shown. `is_requested`: it came over the network.
    """

    name: str
    text: str
    place: str
    problem: str | None = None
    reference: str | None = None
    is_requested: bool = False
    line: int | None = None
    """Its line, if it is from a file."""

    def __repr__(self) -> str:
        return f"Given({self.name!r}, place={self.place!r})"

    def __rich_repr__(self) -> list[tuple[str, str]]:
        # rich prefers this method to `__repr__`. msgspec's own would show the text, which may be a password.
        return [("name", self.name), ("place", self.place)]


class Settings:
    """The settings of one node, under Kafka's names.

    The getters raise SettingsError if a setting has no value and no default.
    """

    def __init__(self, given: Iterable[Given] = (), *, is_resolved: _Bool = False) -> None:
        """Later entries of `given` override earlier ones. SettingsError names every mistake.

        References to `config.providers` are replaced by their values, unless `is_resolved` is true.
        """
        definitions = node_definitions()
        self._given: dict[str, Given] = {}
        self._values: dict[str, Value] = {}
        self._read: set[str] = {CONFIG_PROVIDERS, KAFKA_DEFAULTS}
        self.ignored: Final[list[str]] = []
        """Variables that are not settings, with a line for each, as in SettingsError. Other programs may have set them:
        Kubernetes sets BARNABAS_PORT and more for a service called barnabas.
        """
        self.repeated: Final[list[str]] = []
        """A warning for each value that has no effect, because its name is given more than once."""
        mistakes: list[str] = []
        unknown_variables: list[Given] = []
        self._providers: ConfigProviders | None = None
        if not is_resolved:
            self._providers, given = _resolved(list(given))
        for entry in given:
            if entry.problem is not None:
                mistakes.append(f"{entry.place}: {entry.problem}")
                continue
            definition = definitions.get(entry.name)
            try:
                if definition is not None:
                    self._values[entry.name] = definition.parse(entry.text)
                elif not (entry.name.startswith(_OPEN_PREFIXES) or is_unneeded(entry.name)):
                    if entry.place.startswith((OWN_PREFIX, KAFKA_PREFIX)):
                        unknown_variables.append(entry)
                    else:
                        mistakes.append(f"{entry.place}: {unknown_setting(entry.name, definitions)}")
                    continue
                mistakes += self._override(entry)
            except ValueError as error:
                assert definition is not None
                mistakes.append(_illegal(entry, definition, error))
        for entry in unknown_variables:
            meant = lost_protection(entry.name, entry.text)
            if meant is None and entry.place.startswith(BITNAMI_PREFIX) and may_protect(entry.name, entry.text):
                mistakes.append(f"{entry.place}: {unknown_setting(entry.name, definitions)}")
            elif meant is None or meant in self._given:
                self.ignored.append(f"{entry.place}: {unknown_setting(entry.name, definitions)}")
            else:
                mistakes.append(f"{entry.place}: is not read, so a protection would be missing; set {meant} instead")
        self._take_old_id()
        mistakes += self._contradictions()
        if mistakes:
            raise SettingsError(mistakes)

    @classmethod
    def load(
        cls,
        path: Path | str | None,
        *,
        overrides: Sequence[str] = (),
        environment: Mapping[str, str] | None = None,
        with_kafka_variables: bool = False,
    ) -> Settings:
        """Read a file (None: no file). `overrides` are `name=value`; `environment` is os.environ or {} to ignore it.

        With `with_kafka_variables`, variables such as KAFKA_NODE_ID apply too, as in the official Apache Kafka image.
        """
        file = [] if path is None else list(from_file(path))
        of_image = _from_kafka_variables(environment or {}) if with_kafka_variables else ()
        own = starmap(Given, own_variables(environment or {}))
        settings = cls(chain(file, of_image, own, from_overrides(overrides)))
        settings.repeated.extend(repeated_in(path, file))
        return settings

    @classmethod
    def of(cls, values: Mapping[str, object]) -> Settings:
        """From Python values, for tests and embedded nodes: `Settings.of({"node.id": 1, "log.dirs": "/tmp/x"})`."""
        return cls(Given(name, value_text(value) or "", "settings") for name, value in values.items())  # type: ignore[arg-type]

    def changed(self, changes: Mapping[_Str, _Str | None], *, apart: _Bool = False) -> Settings:
        """A copy with some values changed. None removes a setting. Reading a setting from the copy also marks it as
        read here, unless `apart` is true.

        References in the new values stay as they are: see `requested`.
        """
        new = [
            replace(self._given.get(name) or Given(name, "", self.place(name)), text=text)
            for name, text in changes.items()
            if text is not None
        ]
        return self._copy(changes, new, apart=apart)

    def requested(self, changes: Mapping[_Str, _Str], *, apart: _Bool = False, resolve: _Bool = True) -> Settings:
        """Like `changed`, for values that came over the network. Their references can read only what the providers of
        this node's own file allow. Without `resolve`, references are taken as plain text.
        """
        new = [Given(name, text, self.place(name), is_requested=True) for name, text in changes.items()]
        if resolve and self._providers is not None:
            new = [_provided(self._providers, entry, from_request=True) for entry in new]
        return self._copy(changes, new, apart=apart)

    def has_reference(self, text: _Str) -> _Bool:
        """Whether the text refers to one of this node's config providers."""
        return self._providers is not None and self._providers.are_named_in(text)

    def _copy(self, without: Container[_Str], new: Iterable[Given], *, apart: _Bool) -> Settings:
        kept = [entry for name, entry in self._given.items() if name not in without]
        settings = Settings([*kept, *new], is_resolved=True)
        settings._providers = self._providers
        if not apart:
            settings._read = self._read
        return settings

    # -- reading -------------------------------------------------------------------------------------------------

    def int(self, name: _Str) -> _Int:
        return _checked(name, self._required(name), int)

    def seconds(self, name: _Str) -> _Float:
        """A setting that Kafka has in milliseconds (or seconds), in seconds."""
        return self.int(name) / (1000 if name.endswith("ms") else 1)

    def float(self, name: _Str) -> _Float:
        return _checked(name, self._required(name), float)

    def bool(self, name: _Str) -> _Bool:
        return _checked(name, self._required(name), bool)

    def str(self, name: _Str) -> _Str:
        return _checked(name, self._required(name), str)

    def optional_str(self, name: _Str) -> _Str | None:
        value = self.value(name)
        return None if value is None else _checked(name, value, str)

    def optional_int(self, name: _Str) -> _Int | None:
        """None if it has no value and no default."""
        value = self.value(name)
        return None if value is None else _checked(name, value, int)

    def chosen_int(self, name: _Str) -> _Int | None:
        """For a setting whose default depends on the cluster. None unless it is set, or Kafka's default applies."""
        value = self.int(name)
        return value if self.is_set(name) or self.kafka_defaults else None

    @property
    def kafka_defaults(self) -> _Bool:
        """Whether Apache Kafka's defaults apply instead of the safer ones."""
        return self.bool(KAFKA_DEFAULTS)

    def list(self, name: _Str) -> _StrList:
        """A list. Empty if it has no value and no default."""
        value = self.value(name)
        return [] if value is None else _checked(name, value, list)

    def value(self, name: _Str) -> Value:
        """The value, or else the default, or else None. Counts as read."""
        self._read.add(name)
        return self.peek(name)

    def of_listener(self, listener: _Str, name: _Str, mechanism: _Str = "") -> Value:
        """A listener's own value (`listener.name.LISTENER.NAME`), or else the value of NAME. With a SASL mechanism, the
        listener's value for that mechanism comes first (`listener.name.LISTENER.MECHANISM.NAME`).
        """
        own = f"listener.name.{listener.lower()}.{mechanism.lower()}.{name}"
        if not mechanism or own not in self._given:
            own = f"listener.name.{listener.lower()}.{name}"
        if own not in self._given:
            return self.value(name)
        self._read.add(own)
        try:
            return node_definitions()[name].parse(self._given[own].text)
        except ValueError as error:
            raise SettingsError([_illegal(self._given[own], node_definitions()[name], error)]) from None

    def free_text(self, name: _Str) -> _Str | None:
        """The text of a setting whose name has parts that Kafka does not know, such as a listener's. None if it is not
        set.
        """
        self._read.add(name)
        return self._given[name].text if name in self._given else None

    def peek(self, name: _Str) -> Value:
        """Like `value`, but does not count as read, because a value that is only shown has no effect."""
        if name in self._values:
            return self._values[name]
        definition = node_definitions().get(name)
        if definition is None:
            raise LocalProtocolError(f"no setting is called {name}")
        return self.default(definition)

    def default(self, definition: Definition) -> Value:
        """The value of this setting if it is not set."""
        is_other = definition.kafka_default is not None and self._values.get(KAFKA_DEFAULTS)
        return definition.kafka_default if is_other else definition.default

    def is_set(self, name: _Str) -> _Bool:
        return name in self._given

    @property
    def given(self) -> Mapping[_Str, Given]:
        """The settings that were set, by name."""
        return self._given

    def unread(self) -> Sequence[Given]:
        """The settings that were set, but that nothing has read. Once the node has started, these have no
        effect on it.
        """
        own = f"{CONFIG_PROVIDERS}."
        return [
            given for name, given in sorted(self._given.items()) if name not in self._read and not name.startswith(own)
        ]

    def __repr__(self) -> _Str:
        return f"Settings({', '.join(f'{name}={self._shown(name)}' for name in sorted(self._given))})"

    def _shown(self, name: _Str) -> _Str:
        definition, given = node_definitions().get(name), self._given[name]
        return (given.reference or given.text) if definition is not None and not definition.secret else HIDDEN

    def _required(self, name: _Str) -> Value:
        value = self.value(name)
        if value is None:
            raise SettingsError([f"{name} is required and is not set", *self.ignored])
        return value

    def _override(self, entry: Given) -> _StrList:
        """Take the entry. Returns a mistake if it would undo a protection that a variable of Bitnami asks for."""
        before, self._given[entry.name] = self._given.get(entry.name), entry
        if before is None or before.text == entry.text or not entry.place.startswith((KAFKA_PREFIX, "CLUSTER_ID")):
            return []
        if before.place.startswith(KAFKA_PREFIX) and before.place != entry.place:
            if may_protect(before.name, before.text):
                return [f"{before.place}: {entry.place} gives {entry.name} another value; remove one of them"]
            self.ignored.append(f"{before.place}: {entry.place} overrides it")
        return []

    def _take_old_id(self) -> None:
        """`broker.id` is the older name of `node.id`."""
        if "broker.id" in self._given:
            self._read.add("broker.id")
            if "node.id" not in self._given and _number(self._values["broker.id"]) >= 0:
                self._given["node.id"] = replace(self._given["broker.id"], name="node.id")
                self._values["node.id"] = self._values["broker.id"]

    def _contradictions(self) -> Iterator[_Str]:
        """Settings that are legal, but contradict each other."""
        wait, lag = self.peek("replica.fetch.wait.max.ms"), self.peek("replica.lag.time.max.ms")
        if _number(wait) > _number(lag):
            place = self.place("replica.fetch.wait.max.ms", "replica.lag.time.max.ms")
            yield (
                f"{place}: replica.fetch.wait.max.ms ({wait}) is above replica.lag.time.max.ms ({lag}): "
                "replicas would leave the ISR for nothing"
            )
        broker_id, node_id = self.peek("broker.id"), self.peek("node.id")
        if self.is_set("broker.id") and self.is_set("node.id") and broker_id != node_id:
            yield f"{self.place('broker.id')}: broker.id ({broker_id}) is not node.id ({node_id}); set node.id alone"

    def place(self, *names: _Str) -> _Str:
        """The place where the first of these settings was set, for people."""
        return next((self._given[name].place for name in names if name in self._given), "settings")


def _checked(name: str, value: Value, kind: type[T]) -> T:
    if not isinstance(value, kind) or (isinstance(value, bool) and kind is not bool):
        raise LocalProtocolError(f"{name} is no {kind.__name__}: {value!r}")
    return value


def _number(value: Value) -> float:
    assert isinstance(value, int | float)
    return value


def _resolved(given: list[Given]) -> tuple[ConfigProviders | None, list[Given]]:
    """The providers that `config.providers` names, and the same settings with references to them resolved."""
    values = {entry.name: entry.text for entry in given}
    if not values.get(CONFIG_PROVIDERS):
        return None, given
    place = next(entry.place for entry in reversed(given) if entry.name == CONFIG_PROVIDERS)
    try:
        providers = ConfigProviders(values)
    except ValueError as error:
        return None, [*given, Given("", "", place, f"{CONFIG_PROVIDERS}: {error}")]
    return providers, [_provided(providers, entry, from_request=False) for entry in given]


def _provided(providers: ConfigProviders, entry: Given, *, from_request: bool) -> Given:
    if entry.reference is not None or not providers.are_named_in(entry.text):
        return entry
    try:
        return replace(entry, text=providers.resolve(entry.text, from_request=from_request), reference=entry.text)
    except ValueError as error:
        return replace(entry, problem=f"{entry.name}: {error}")


def _illegal(entry: Given, definition: Definition, error: ValueError) -> str:
    """The line for a value that its definition refuses. The error quotes the value, so a provided one goes without."""
    if entry.reference is None:
        return f"{entry.place}: {entry.name}: {error}"
    wanted = ", ".join(filter(None, (definition.type.lower(), definition.valid)))
    return f"{entry.place}: {entry.name}: the value from its config provider is not legal; expected: {wanted}"


def unknown_setting(name: str, known: Iterable[str]) -> str:
    """The line for a name that is not among the known ones. It does not quote what may be part of a password."""
    nearest = get_close_matches(name, list(known), n=1, cutoff=0.6)
    if not nearest and may_be_secret(name):
        return f"this line is not a setting; {BACKSLASH_HINT}"
    hint = f"; did you mean {nearest[0]}?" if nearest else ""
    return f"{name} is not a known setting{hint}"


def from_file(path: Path | str) -> Iterator[Given]:
    try:
        properties, malformed = read_properties(path)
    except OSError as error:
        yield Given("", "", str(path), error.strerror)
        return
    found = [
        (entry.line, Given(entry.name, entry.value, f"{path}:{entry.line}", line=entry.line)) for entry in properties
    ]
    found += [(entry.line, Given("", "", f"{path}:{entry.line}", entry.reason)) for entry in malformed]
    for _, entry in sorted(found, key=itemgetter(0)):
        yield entry


def repeated_in(path: Path | str | None, given: Iterable[Given]) -> list[str]:
    """The warnings about the lines of this file that later lines override."""
    lines = [Property(each.name, each.text, each.line) for each in given if each.line is not None]
    return [f"{path}: {warning}" for warning in overridden_lines(lines)]


def _from_kafka_variables(environment: Mapping[str, str]) -> Iterator[Given]:
    yield from starmap(Given, kafka_variables(environment))
    for name, path, variable in password_files(environment):
        try:
            yield Given(name, read_password(path), variable)
        except ValueError as error:
            yield Given(name, "", variable, str(error))


def from_overrides(overrides: Sequence[str]) -> Iterator[Given]:
    for override in overrides:
        name, separator, text = override.partition("=")
        if separator and name.strip():
            yield Given(name.strip(), text.strip(), "--override")
        else:
            yield Given("", "", f"--override {override}", "must be name=value")
