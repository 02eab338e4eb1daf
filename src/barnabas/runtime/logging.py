"""How a node writes its log: events with values, one line each, as JSON or for people, to standard error or a file.

A module gets its logger with `get_logger(__name__)`. Nothing is logged on hot paths.

structlog writes every event. A node in its own process configures it, with `set_up`. Everywhere else its configuration
belongs to the program. If that has none, as in a command, events go on to the standard library's logger `barnabas`. By
default that writes warnings and errors to standard error, so standard output has only results.
"""

from __future__ import annotations

import logging
import os
import sys
import traceback
from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager, suppress
from importlib import import_module
from typing import Any, Final, TextIO

from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.log_levels import LogLevels
from barnabas.runtime.settings.provided_values import has_provided, hidden_in_log, hidden_within
from barnabas.runtime.settings.settings import Settings

_LEVELS: Final = {"debug": 10, "info": 20, "warning": 30, "error": 40, "critical": 50}
_NAMES: Final = {"debug": "DEBUG", "info": "INFO", "warning": "WARN", "error": "ERROR"}
"""Kafka's names for the values of `barnabas.log.level`."""
_PROGRAMS_LOGGER: Final = logging.getLogger("barnabas")
_embedded = False
levels: Final = LogLevels()
"""The levels for a node that runs in its own process."""


class Logger:
    """Logs events: a text that does not vary, and values by name."""

    __slots__ = ("_name",)

    def __init__(self, name: str) -> None:
        self._name = name

    def debug(self, event: str, **values: Any) -> None:
        self._log("debug", event, values)

    def info(self, event: str, **values: Any) -> None:
        self._log("info", event, values)

    def warning(self, event: str, **values: Any) -> None:
        self._log("warning", event, values)

    def error(self, event: str, **values: Any) -> None:
        self._log("error", event, values)

    def critical(self, event: str, **values: Any) -> None:
        self._log("critical", event, values)

    def exception(self, event: str, **values: Any) -> None:
        """An error, with the traceback of the exception that is being handled."""
        self._log("error", event, {"exc_info": True, **values})

    def always(self, event: str, **values: Any) -> None:
        """Information that no level hides, if the log is the process's own.

        Nothing in it is masked. Users could otherwise erase their names, by making them a connector's password.
        """
        self._log("info", event, values, is_forced=True)

    def _log(self, level: str, event: str, values: dict[str, Any], *, is_forced: bool = False) -> None:
        number = _LEVELS[level]
        if not (_embedded or is_forced or levels.allows(self._name, number)):
            return
        if (output := _output(self._name, number)) is None:
            return
        if has_provided() and not is_forced:
            values = {name: hidden_within(value, hidden_in_log) for name, value in _with_traceback(values).items()}
        elif sys.modules["structlog"].is_configured():  # it would show each frame's variables, passwords among them
            values = _with_traceback(values)
        getattr(output, level)(event, **values)


def _output(name: str, level: int) -> Any:
    """The logger of structlog for an event, or None if nobody would see it."""
    is_wanted = _PROGRAMS_LOGGER.isEnabledFor(level)
    if not is_wanted and "structlog" not in sys.modules:
        return None
    import structlog  # noqa: PLC0415 - a command without events saves 0.1 s

    if structlog.is_configured():
        return structlog.get_logger(name)
    return structlog.BoundLogger(_PROGRAMS_LOGGER, [_for_programs_logger], {}) if is_wanted else None


def _for_programs_logger(_logger: object, _level: str, values: MutableMapping[str, Any]) -> tuple[Any, ...]:
    exception = values.pop("exc_info", False)
    text = " ".join(f"{name}={value!r}" for name, value in {"event": values["event"], **values}.items())
    return (text,), {"exc_info": exception}


class FieldWarning:
    """Warns once for each field. Records can choose the names, so only the first ones are logged."""

    _MAX_NAMED = 1000

    def __init__(self, log: Logger, event: str, **values: object) -> None:
        self._log, self._event, self._values = log, event, values
        self._named: set[tuple[str, ...]] = set()

    def __call__(self, field: str, **place: str) -> None:
        if (key := (field[:200], *place.values())) not in self._named and len(self._named) < self._MAX_NAMED:
            self._named.add(key)
            self._log.warning(self._event, field=key[0], **place, **self._values)


def _with_traceback(values: dict[str, Any]) -> dict[str, Any]:
    """Replace `exc_info` by `exception`, the text of the traceback."""
    if error := values.pop("exc_info", None):
        error = error if isinstance(error, BaseException) else sys.exception()
        values["exception"] = "".join(traceback.format_exception(error)).rstrip()
    return values


def get_logger(name: str) -> Logger:
    """The logger of the module with this name. Operators can set its level, and that of each package around it."""
    levels.add(name)
    return Logger(name)


def can_change_levels() -> bool:
    """Whether the log is the node's own. The log of an embedded node belongs to the program around it."""
    return not _embedded


class LineWriter:
    """Writes each event as one line at once.

    A log that cannot be written must not stop the node: lines are then dropped.
    """

    def __init__(self, stream: TextIO, path: str | None = None) -> None:
        """`path` is the name under which the stream was opened."""
        self._stream = stream
        self._path = path
        self.dropped = 0
        """The number of lines that could not be written."""

    def reopen(self) -> None:
        """Open a new file if the old one was renamed or deleted. If that fails, the old one stays in use."""
        with suppress(NodeFailure, OSError, ValueError):
            if self._path is None or _is_at(self._stream, self._path):
                return
            old, self._stream = self._stream, _open(self._path)
            old.close()

    def msg(self, line: str) -> None:
        self.reopen()  # with barnabas.cores, only one of the node's processes gets SIGHUP
        try:
            self._stream.write(line + "\n")
            self._stream.flush()
        except (OSError, ValueError):  # ValueError: it was closed
            self.dropped += 1

    def close(self) -> None:
        """Close the file, if this writer opened it. Later events are dropped."""
        if self._stream is not sys.stderr:
            self._stream.close()

    log = debug = info = warning = warn = error = critical = exception = fatal = msg


def import_for_node() -> None:
    """structlog imports rich if it can, to draw tracebacks. That takes 0.1 s and 5 MB, and a node's are plain text."""
    if "rich" in sys.modules:
        import_module("structlog")
        return
    sys.modules["rich"] = None  # type: ignore[assignment]  # importing it now raises ImportError
    try:
        import_module("structlog")
    finally:
        del sys.modules["rich"]


def set_up(settings: Settings, **bound: object) -> LineWriter:
    """Send all events to the output in the settings. Each event carries `bound` (node=1, role="broker"). For a node's
    own process.

    NodeFailure if the log cannot be opened. Returns the writer, which the process closes at exit.
    """
    import_for_node()
    import structlog  # noqa: PLC0415 - only a node's own process needs it at once

    global _embedded
    _embedded = False
    levels.start(_NAMES[settings.str("barnabas.log.level")])
    path = settings.optional_str("barnabas.log.file")
    stream = sys.stderr if path is None else _open(path)
    writer = LineWriter(stream, path)

    def add_bound(_logger: object, _level: str, values: MutableMapping[str, Any]) -> dict[str, Any]:
        return {**values, **{name: value for name, value in bound.items() if name not in values}}

    structlog.configure(
        processors=[
            add_bound,
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="%Y-%m-%dT%H:%M:%S.%fZ", utc=True, key="time"),
            structlog.processors.JSONRenderer(default=repr)
            if settings.str("barnabas.log.format") == "json"
            else structlog.dev.ConsoleRenderer(colors=stream.isatty(), pad_event_to=0),
        ],
        wrapper_class=structlog.make_filtering_bound_logger(logging.DEBUG),  # `levels` has already filtered
        logger_factory=lambda *_: writer,
        cache_logger_on_first_use=False,
    )
    return writer


class _LibraryEvents(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if _embedded:  # the event would come back here
            return
        level = next((name for name, number in _LEVELS.items() if record.levelno <= number), "critical")
        try:
            values: dict[str, Any] = {"logger": record.name, "message": record.getMessage()}
        except (TypeError, ValueError):
            self.handleError(record)
            return
        if record.exc_info:
            values["exc_info"] = record.exc_info[1]
        getattr(Logger(record.name), level)("a library reports", **values)


@contextmanager
def with_libraries() -> Iterator[None]:
    """In the block, the warnings of the client and of other users of `logging` are events of the node's log."""
    handler = _LibraryEvents()
    logging.getLogger().addHandler(handler)
    try:
        yield
    finally:
        logging.getLogger().removeHandler(handler)


def set_up_embedded() -> None:
    """Send all events to the standard library's logger `barnabas`, unless the program has set up structlog itself."""
    import_module("structlog")  # the first event may be that no file descriptor is left
    global _embedded
    _embedded = True


def _is_at(stream: TextIO, path: str) -> bool:
    opened = os.fstat(stream.fileno())
    return os.path.exists(path) and os.path.samestat(opened, os.stat(path))


def _open(path: str) -> TextIO:
    try:
        return open(path, "a", encoding="utf-8", errors="backslashreplace")
    except OSError as error:
        raise NodeFailure(f"cannot write the log to {path}: {error.strerror}") from None
