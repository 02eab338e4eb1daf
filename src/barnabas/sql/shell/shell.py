"""Runs statements one by one, and keeps what SET and DEFINE have said."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Final, Protocol

import trio
from rich.cells import cell_len

from barnabas import __version__
from barnabas.client.errors import ClientError
from barnabas.sql.client import Entity, Rows, SqlRefused
from barnabas.sql.errors import SqlError
from barnabas.sql.language import statements
from barnabas.sql.language.scripts import Piece
from barnabas.sql.language.tokens import lines_of, scan
from barnabas.sql.shell.directives import is_directive, pieces_of
from barnabas.sql.shell.output import Output
from barnabas.sql.shell.tables import harmless

_OWN: Final = ("SET", "UNSET", "DEFINE", "UNDEFINE", "RUN", "SPOOL")
"""The shell parses only these. Another server may know statements that our grammar does not."""
_LOCATION: Final = re.compile(r"line (\d{1,9}), column (\d{1,9}): ")
_AROUND: Final = 60
_HELP: Final = """\
A statement ends with a semicolon, and may have many lines.
Tab completes a name, and Ctrl-R searches the history.
Ctrl-C ends a query. Ctrl-D or `exit` leaves the shell.

  SHOW TOPICS;  SHOW STREAMS;  SHOW TABLES;  SHOW QUERIES;  SHOW FUNCTIONS;
  DESCRIBE orders;  DESCRIBE FUNCTION substring;
  SELECT * FROM orders LIMIT 10;          what is there
  SELECT * FROM orders EMIT CHANGES;      what arrives
  SET 'auto.offset.reset' = 'earliest';   later queries begin with the oldest record
  DEFINE name = 'value';                  later statements may say ${name}
  RUN SCRIPT 'file.sql';  SPOOL 'copy.txt';  SPOOL OFF;"""


class Backend(Protocol):
    """`SqlClient`, or an engine in this process. It remembers no property and no variable, and raises ClientError."""

    async def execute(self, text: str, properties: Mapping[str, str], variables: Mapping[str, str]) -> list[Entity]: ...

    def query(
        self, text: str, properties: Mapping[str, str], variables: Mapping[str, str]
    ) -> AbstractAsyncContextManager[Rows]: ...


class Failed(Exception):
    """A statement has failed. The text says where and why."""


class Left(Exception):
    """The user or a script has said `exit`."""


class Shell:
    def __init__(
        self, backend: Backend, output: Output, properties: Mapping[str, str], variables: Mapping[str, str]
    ) -> None:
        self.backend: Final = backend
        self.output: Final = output
        self._properties: Final = dict(properties)
        self._variables: Final = dict(variables)
        self._files: Final[list[Path]] = []

    async def run(self, script: str, origin: str = "") -> None:
        """Run the statements until one fails. Raises Failed and Left."""
        for piece in pieces_of(script):
            try:
                await self._run(piece)
            except (ClientError, SqlError) as error:
                raise Failed(_report(str(error), script, piece, origin)) from None

    async def run_file(self, path: Path) -> None:
        """Raises Failed."""
        try:
            script = await trio.Path(path).read_text("utf-8-sig")
        except UnicodeDecodeError:
            raise Failed(f"{path} is not UTF-8 text; save it as UTF-8.") from None
        except (OSError, ValueError) as error:
            raise Failed(f"{path} cannot be read: {getattr(error, 'strerror', None) or error}") from None
        real = Path(await trio.Path(path).resolve())
        if real in self._files:
            raise Failed(f"{path} runs itself.")
        self._files.append(real)
        try:
            await self.run(script, str(path))
        finally:
            self._files.pop()

    def close(self) -> None:
        spool, self.output.spool = self.output.spool, None
        if spool is not None:
            spool.close()

    async def _run(self, piece: Piece) -> None:
        words = [word.text.upper() for word in scan(piece.text) if word.kind != "SPACE"]
        # With this margin, the places in the backend's errors are places in the script.
        text = "\n" * (piece.line - 1) + " " * (piece.column - 1) + piece.text + ("" if words[-1] == ";" else ";")
        if words[0] in ("SELECT", "WITH", "PRINT"):
            async with self.backend.query(text, self._properties, self._variables) as rows:
                if "EMIT" in words and not any(name.endswith("auto.offset.reset") for name in self._properties):
                    self.output.tell("Ctrl-C ends the query. For old records: SET 'auto.offset.reset' = 'earliest';")
                if caution := rows.caution:
                    self.output.note(f"Warning: {caution}")
                try:
                    await self.output.rows(rows, is_live="EMIT" in words)
                finally:
                    if rows.warning != caution:
                        self.output.note(f"Warning: {rows.warning}")
        elif is_directive(piece.text) and words[0] not in ("RUN", "SPOOL"):
            await self._follow(piece.text.upper().split())
        elif words[0] in _OWN:
            await self._run_own(piece, text)
        else:
            await self._execute(text)

    async def _follow(self, directive: list[str]) -> None:
        match directive:
            case ["EXIT" | "QUIT"]:
                raise Left
            case ["HELP"]:
                self.output.note(_HELP)
            case ["VERSION"]:
                self.output.note(f"barnabas {__version__}")
            case ["CLEAR"]:
                await self.output.clear()
            case ["OUTPUT", "JSON" | "TABULAR" as kind]:
                self.output.as_json = kind == "JSON"
            case ["SET", "CLI", "WRAP", "ON" | "OFF" as choice]:
                self.output.wraps = choice == "ON"
            case ["SET", "CLI", "COLUMN-WIDTH", width] if re.fullmatch("[0-9]{1,4}", width):
                self.output.widest = int(width) or None
            case _:
                raise SqlError("Expected OUTPUT JSON or TABULAR, SET CLI WRAP ON or OFF, or SET CLI COLUMN-WIDTH n.")

    async def _execute(self, text: str) -> None:
        for entity in await self.backend.execute(text, self._properties, self._variables):
            await self.output.entity(entity)
            if (status := entity.get("commandStatus")) and status.get("status") == "ERROR":
                raise SqlRefused(500, "The statement has failed.")

    async def _run_own(self, piece: Piece, text: str) -> None:
        from barnabas.sql.language.parser import parse  # noqa: PLC0415 - a script for a server may need no parser

        match parse(piece, self._variables):
            case statements.SetProperty(name=name, value=value):
                await self.backend.execute(text, {}, self._variables)  # it refuses a wrong name or value
                self._unset(name)
                self._properties[name] = value
            case statements.UnsetProperty(name=name):
                if not self._unset(name):
                    await self.backend.execute(text, {}, self._variables)
            case statements.Define(name=name, value=value):
                self._undefine(name)
                self._variables[name] = value
            case statements.Undefine(name=name):
                self._undefine(name)
            case statements.RunScript(path=path):
                await self.run_file(Path(path))
            case statements.Spool(path=path):
                self._spool(path)

    def _unset(self, name: str) -> bool:
        """Returns whether the property was set, under either of its names."""
        short = name.removeprefix("ksql.streams.")
        values = [self._properties.pop(each, None) for each in (short, f"ksql.streams.{short}")]
        return values != [None, None]

    def _undefine(self, name: str) -> None:
        for known in [known for known in self._variables if known.upper() == name.upper()]:
            del self._variables[known]

    def _spool(self, path: str | None) -> None:
        self.close()
        if path is not None:
            try:
                self.output.spool = Path(path).open("a", encoding="utf-8", buffering=1)  # noqa: SIM115
            except (OSError, ValueError) as error:
                raise Failed(f"{path} cannot be written: {getattr(error, 'strerror', None) or error}") from None


def _report(message: str, script: str, piece: Piece, origin: str) -> str:
    """The message, and below it the line that it speaks of, with a mark."""
    location, lines = _LOCATION.match(message), lines_of(script)
    if location is None or not 1 <= int(location[1]) <= len(lines):
        return f"{origin}, line {piece.line}: {message}" if origin else message
    line, at = lines[int(location[1]) - 1].rstrip().replace("\t", " "), max(int(location[2]) - 1, 0)
    before, after = harmless(line[max(0, at - _AROUND) : at]), harmless(line[at : at + _AROUND])
    return f"{origin}{', ' * bool(origin)}{message}\n  {before}{after}\n  {' ' * cell_len(before)}^"
