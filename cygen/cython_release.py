"""Lets the build use only the Cython that `quick_access.h` was checked with, which is the one in pyproject.toml.

With another one the header may compile, and then no node starts. The pin alone does not bind a build without isolation.
An #error in the header would not do: the build takes that for a missing C compiler, and goes on.
"""

from __future__ import annotations

import tomllib
from importlib import import_module
from pathlib import Path
from typing import Any, Final

_PROJECT: Final = Path(__file__).resolve().parents[1] / "pyproject.toml"
_PIN: Final = "cython=="


def cython_compiler() -> Any:
    """Cython's function `compile`. Ends the build if Cython is missing, or is another release."""
    needed = tomllib.loads(_PROJECT.read_text(encoding="utf-8"))["build-system"]["requires"]
    [checked] = [each.removeprefix(_PIN) for each in needed if each.startswith(_PIN)]
    remedy = f"Run `pip install {_PIN}{checked}`, or build with isolation."
    try:
        found = import_module("Cython").__version__  # only now, because an sdist is made without it
    except ModuleNotFoundError:
        raise SystemExit(f"Barnabas needs Cython {checked} to build. {remedy}") from None
    if found != checked:
        raise SystemExit(f"Barnabas needs Cython {checked}, not {found}, because it replaces Cython's macros. {remedy}")
    return import_module("Cython.Compiler.Main").compile
