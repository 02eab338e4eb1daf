"""Finds the JAAS options for one mechanism of a listener. The first of these that exists has them:

1. the setting `listener.name.LISTENER.MECHANISM.sasl.jaas.config`
2. the section `LISTENER.KafkaServer` of the JAAS file, or else its section `KafkaServer`
3. the setting `listener.name.LISTENER.sasl.jaas.config`, or else `sasl.jaas.config`, if it has the mechanism's module
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from barnabas.client.authentication.jaas import parse_jaas
from barnabas.client.authentication.jaas_file import JAAS_FILE, jaas_section, module_of
from barnabas.runtime.settings.settings import Settings, SettingsError

_NAME: Final = "sasl.jaas.config"
_SECTION: Final = "KafkaServer"
_EXAMPLE: Final = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'


@dataclass(frozen=True, slots=True)
class Jaas:
    """The options, and where they are written."""

    place: str
    options: Mapping[str, str] = field(repr=False)

    def mistake(self, reason: object) -> SettingsError:
        return SettingsError([f"{self.place}: {reason}"])


def find_jaas(settings: Settings, listener: str, mechanism: str) -> Jaas | None:
    """None if there are no options. Raises SettingsError if they are malformed."""
    own, wanted = _own_name(listener, mechanism), module_of(mechanism)
    if found := _of_setting(settings, own):
        module, jaas = found
        if module != wanted:
            raise jaas.mistake(f"needs the {wanted}")
        return jaas
    try:
        section = jaas_section(f"{listener.lower()}.{_SECTION}", _SECTION)
        if section is not None and (options := section.options(mechanism)) is not None:
            return Jaas(section.place, options)
    except ValueError as error:
        raise SettingsError([str(error)]) from None
    for name in (f"listener.name.{listener.lower()}.{_NAME}", _NAME):
        if (found := _of_setting(settings, name)) and found[0] == wanted:
            return found[1]
    return None


def required_jaas(settings: Settings, listener: str, mechanism: str) -> Jaas:
    """Like `find_jaas`, but also raises SettingsError if there are no options."""
    jaas = find_jaas(settings, listener, mechanism)
    if jaas is None:
        example = f", such as {_EXAMPLE}" if mechanism == "PLAIN" else "."
        raise SettingsError(
            [
                f"settings: {_own_name(listener, mechanism)}: is required and is not set{example} Or put a "
                f"{module_of(mechanism)} into the section {_SECTION} of the file that -D{JAAS_FILE} names in KAFKA_OPTS"
            ]
        )
    return jaas


def _own_name(listener: str, mechanism: str) -> str:
    return f"listener.name.{listener.lower()}.{mechanism.lower()}.{_NAME}"


def _of_setting(settings: Settings, name: str) -> tuple[str, Jaas] | None:
    text, place = settings.free_text(name), f"{settings.place(name)}: {name}"
    if not text:
        return None
    try:
        module, options = parse_jaas(text)
    except ValueError as error:
        raise SettingsError([f"{place}: {error}"]) from None
    return module, Jaas(place, options)
