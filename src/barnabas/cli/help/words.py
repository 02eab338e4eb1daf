"""A command's usage and parameters in plain words, in place of the parser's notation.

Commands and parameters are typed Any, because typer keeps their base classes private.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, EnumType
from typing import Any, get_args

Quote = Callable[[str], str]
"""Marks a literal value, as the manual does with backticks."""


def usage(command: Any) -> list[str]:
    """What follows the command's name: its arguments, its required options, and `[OPTIONS]` if it has others."""
    arguments, options = split(command.params)
    words = [*map(argument_name, arguments), *(_with_value(each, each.opts[0]) for each in options if each.required)]
    return words if all(option.required for option in options) else [*words, "[OPTIONS]"]


def split(parameters: list[Any]) -> tuple[list[Any], list[Any]]:
    """The arguments and the options that are not hidden."""
    shown = [parameter for parameter in parameters if not parameter.hidden]
    arguments = [parameter for parameter in shown if parameter.param_type_name == "argument"]
    return arguments, [parameter for parameter in shown if parameter not in arguments]


def argument_name(argument: Any) -> str:
    name: str = argument.metavar or argument.name.upper()
    if not argument.required and not name.startswith("["):
        name = f"[{name}]"
    return f"{name}..." if argument.nargs == -1 and not name.endswith(("...", "...]")) else name


def option_names(option: Any) -> list[str]:
    """An option's names, the short one first. The last has the placeholder of its value."""
    *others, last = sorted([*option.opts, *option.secondary_opts], key=lambda name: name.startswith("--"))
    return [*others, _with_value(option, last)]


def _with_value(option: Any, name: str) -> str:
    """Alternatives are too long for a placeholder, and go to the meaning."""
    if option.is_flag:
        return name
    return f"{name} {'VALUE' if _listed(option) else option.metavar or option.name.upper()}"


def choices(parameter: Any) -> list[str]:
    if "|" in (parameter.metavar or ""):
        return list(parameter.metavar.split("|"))
    annotation = parameter.type_descriptor.annotation
    kinds: list[Any] = [kind for kind in (annotation, *get_args(annotation)) if isinstance(kind, EnumType)]
    return [_text(choice) for kind in kinds for choice in kind]


def _listed(parameter: Any) -> list[str]:
    """The choices that the meaning lists. `FILE|DIR` says enough as it is."""
    values = choices(parameter)
    return [] if "FILE" in values or parameter.param_type_name == "argument" else values


def default(parameter: Any, quote: Quote = str) -> str:
    """The default, or an empty string if there is none to show."""
    if isinstance(parameter.show_default, str):
        return parameter.show_default
    value = parameter.default
    if not parameter.show_default or value is None or value is False or value in ("", (), []):
        return ""
    return quote(_text(value))


def meaning(parameter: Any, quote: Quote = str) -> str:
    """The parameter's help, and sentences for its legal values."""
    sentences = [parameter.help or ""]
    if values := _listed(parameter):
        sentences.append(f"Values: {', '.join(map(quote, values))}.")
    if parameter.min is not None:
        sentences.append(f"At least {_text(parameter.min)}.")
    if parameter.max is not None:
        sentences.append(f"At most {_text(parameter.max)}.")
    if parameter.multiple and "repeat" not in sentences[0].lower():
        sentences.append("Can be repeated.")
    return " ".join(filter(None, sentences))


def _text(value: object) -> str:
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return str(value.value if isinstance(value, Enum) else value)
