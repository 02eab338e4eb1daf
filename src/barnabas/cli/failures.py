"""The errors that commands raise, and their exit codes. Cheap to import, because every command imports it."""

from __future__ import annotations

from typing import Final

EXIT_FAILED: Final = 1
EXIT_USAGE: Final = 2
EXIT_INTERRUPTED: Final = 130


class CommandError(Exception):
    """A command cannot do what was asked; the text says why and what to do."""

    code = EXIT_FAILED


class UsageError(CommandError):
    """The arguments are invalid or contradict each other."""

    code = EXIT_USAGE
