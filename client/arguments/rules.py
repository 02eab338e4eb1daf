"""Rules for arguments of Python's own types, and rules that combine other rules.

A rule takes a value and the name that the user knows it by. It returns the value in its plain form, or raises
ConfigurationError.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from datetime import timedelta
from inspect import isasyncgenfunction, isawaitable, iscoroutinefunction, isgeneratorfunction, signature
from numbers import Integral, Number
from types import AsyncGeneratorType, GeneratorType
from typing import Any, Final

from barnabas.client.errors import ConfigurationError

Rule = Callable[[Any, str], Any]

_LONGEST_SHOWN: Final = 80
_MAX_WIRE_SECONDS: Final = (1 << 31) // 1000
_TRUE: Final = ("true", "yes", "on", "1")
_SECRETS: Final = ("password", "user_info")


def wrong(value: object, name: str, wanted: str) -> ConfigurationError:
    """The error for a value that is not what is `wanted`. It never shows a secret, or settings that may hold one."""
    shown = repr(value)
    if name.endswith(_SECRETS) or isinstance(value, Mapping) or len(shown) > _LONGEST_SHOWN:
        shown = f"this {type(value).__name__}"
    return ConfigurationError(f"{name} must be {wanted}, not {shown}")


def anything(value: Any, name: str) -> Any:
    """For an argument that the method checks itself."""
    return value


def text(value: Any, name: str) -> str:
    """A string."""
    if not isinstance(value, str):
        raise wrong(value, name, "a string")
    return value


def flag(value: Any, name: str) -> bool:
    """True or false. The string "false" is refused, because Python would take it for true."""
    is_true_text = isinstance(value, str) and value.lower() in _TRUE
    if not is_true_text and not isinstance(value, int) and value not in (True, False, None, ""):
        raise wrong(value, name, "True or False")
    return bool(value)


def whole(lowest: int = -(1 << 31), highest: int = (1 << 31) - 1) -> Rule:
    """A whole number, by default one that fits into Kafka's 32 bits."""

    def rule(value: Any, name: str) -> int:
        is_whole = isinstance(value, int | Integral) or (isinstance(value, float) and value.is_integer())
        if not is_whole or isinstance(value, bool):
            raise wrong(value, name, "a whole number")
        number = int(value)
        if not lowest <= number <= highest:
            raise wrong(value, name, f"at least {lowest}" if number < lowest else f"at most {highest}")
        return number

    return rule


def number(value: Any, name: str, wanted: str = "a number") -> float:
    """Any real number."""
    given: Any = value
    if not isinstance(value, Number) or isinstance(value, bool | complex) or math.isnan(given):
        raise wrong(value, name, wanted)
    return value if isinstance(value, int) else float(given)


def seconds(value: Any, name: str) -> float:
    """A duration: seconds, or a timedelta."""
    return value.total_seconds() if isinstance(value, timedelta) else number(value, name, "a number of seconds")


def positive_seconds(value: Any, name: str) -> float:
    """A duration above zero."""
    if (found := seconds(value, name)) <= 0:
        raise wrong(value, name, "above 0")
    return found


def wire_seconds(value: Any, name: str) -> float:
    """A duration above zero that brokers are told, as ms in 32 bits. Kafka writes "no limit" as the most that fits."""
    return min(positive_seconds(value, name), _MAX_WIRE_SECONDS)


def interval(value: Any, name: str) -> float:
    """A duration that may be zero."""
    if (found := seconds(value, name)) < 0:
        raise wrong(value, name, "at least 0")
    return found


def function(value: Any, name: str) -> Any:
    """Anything that can be called."""
    if not callable(value):
        raise wrong(value, name, "a function")
    return value


def plain_function(value: Any, name: str) -> Any:
    """A function that returns its result without `await`."""
    if iscoroutinefunction(value):
        raise ConfigurationError(f"{name} must be a plain function, not an async one")
    return function(value, name)


def callback(value: Any, name: str) -> Any:
    """A function that is called for its effect. A call of a generator function would have none."""
    if isgeneratorfunction(value) or isasyncgenfunction(value):
        raise _never_runs(name)
    return function(value, name)


def handler(value: Any, name: str) -> Any:
    """A callback that takes one record. With other parameters, it would turn every record into a dead letter."""
    callback(value, name)
    try:
        parameters = signature(value, follow_wrapped=False)  # a decorator may supply arguments
    except ValueError:  # some built-in functions have no signature
        return value
    try:
        parameters.bind(None)
    except TypeError as error:
        raise ConfigurationError(f"{name} must take one argument, the record: {error}") from None
    return value


def check_has_run(result: object, name: str) -> None:
    """For the result of a callback. A lambda or a decorator hides a generator function until it is called."""
    if isinstance(result, GeneratorType | AsyncGeneratorType):
        raise _never_runs(name)


def check_has_ended(result: object, name: str) -> None:
    """The same for a blocking client, which cannot await the result."""
    if isawaitable(result):
        raise ConfigurationError(f"{name} must be a plain function, but it returned something to await")
    check_has_run(result, name)


def _never_runs(name: str) -> ConfigurationError:
    return ConfigurationError(f"{name} is a generator, so its code would never run: remove its `yield`")


def instance_of(kind: type) -> Rule:
    """An object of this class."""

    def rule(value: Any, name: str) -> Any:
        if not isinstance(value, kind):
            raise wrong(value, name, f"a {kind.__name__}")
        return value

    return rule


def optional(inner: Rule) -> Rule:
    """None, or what the inner rule accepts."""
    return lambda value, name: None if value is None else inner(value, name)


def is_collection(value: object) -> bool:
    """Whether a value holds several items. Strings and bytes are single values."""
    return isinstance(value, Iterable) and not isinstance(value, str | bytes | bytearray | memoryview)


def several(item: Rule, is_one: Callable[[Any], bool] = lambda _: False) -> Rule:
    """A list, from any collection or from a single item. `is_one` recognises items that are collections themselves."""

    def rule(value: Any, name: str) -> list[Any]:
        if not is_collection(value) or is_one(value):
            return [item(value, name)]
        return [item(each, f"each of {name}") for each in value]

    return rule


def mapping(key: Rule, item: Rule, example: str) -> Rule:
    """A dict. The error for anything else shows the example."""

    def rule(value: Any, name: str) -> dict[Any, Any]:
        if not isinstance(value, Mapping):
            raise wrong(value, name, f"a dict such as {example}")
        return {key(each, f"each key of {name}"): item(value[each], f"{name}[{each!r}]") for each in value}

    return rule
