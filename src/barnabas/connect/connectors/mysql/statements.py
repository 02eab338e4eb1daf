"""Finds out what a logged statement does to which tables. The server has accepted it, so its first words are enough."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Final, Literal, TypeAlias

from msgspec import Struct

Name: TypeAlias = tuple[str, str]
"""A database and a table."""

STRING: Final = r"'(?:[^'\\]++|\\.|'')*+'"
_COMMENT: Final = r"/\*M?!\d*|\*/(?!\*)|/\*.*?\*/|(?:--(?=\s)|\#)[^\n]*"
_TOKEN: Final = re.compile(
    rf"""{_COMMENT}|(b?{STRING}|`(?:[^`]|``)*+`|"(?:[^"\\]|\\.|"")*+"
    |-?\d+(?:\.\d+)?(?![\w$])|[\w$\x80-\uffff]+|\S)""",
    re.DOTALL | re.VERBOSE,
)
_ESCAPES: Final = {"0": "\0", "n": "\n", "r": "\r"}
_WRITES: Final = ("INSERT", "REPLACE", "UPDATE", "DELETE", "LOAD", "SELECT", "DO", "CALL", "WITH")
_MODIFIERS: Final = ("LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "IGNORE", "INTO", "FROM")
_CONDITION: Final = ("IF", "NOT", "EXISTS")
_NO_COLUMNS: Final = (
    *("INDEX", "KEY", "UNIQUE", "PRIMARY", "FOREIGN"),
    *("CONSTRAINT", "CHECK", "FULLTEXT", "SPATIAL", "PARTITION"),
)
_AFTER_DEFAULT: Final = (
    *(",", ")", ";", "NOT", "NULL", "ON", "COMMENT", "COLLATE", "FIRST", "AFTER", "VISIBLE", "INVISIBLE", "WITH"),
    *("WITHOUT", "AUTO_INCREMENT", "COLUMN_FORMAT", "STORAGE", "SRID", "REFERENCES", *_NO_COLUMNS),
    *("ENGINE_ATTRIBUTE", "SECONDARY_ENGINE_ATTRIBUTE", "REMOVE", "COMPRESSED"),
)
_MOVES_ROWS: Final = re.compile(
    r"^ALTER (ONLINE )?IGNORE "
    r"| (DROP|TRUNCATE|EXCHANGE|CONVERT|DISCARD|IMPORT) (PARTITION|TABLESPACE|TABLE)\b| PRIMARY KEY\b"
)


class Effect(Struct, frozen=True):
    verb: Literal["CREATE", "ALTER", "DROP", "TRUNCATE", "WRITE"]
    table: Name | None
    """None if a write may reach any table. The table's name is empty if it is about a database."""
    moves_rows: bool = False
    """Whether rows come, go or get other keys without an event."""
    former: Name | None = None
    added: dict[str, str | None] = {}
    """The new columns in lower case, and what fills them, in the form of `Stored.default`."""
    changes_values: bool = False
    """Whether older rows may have other values now, although the columns' names and types need not show it."""
    renamed: dict[str, str] = {}
    """The new names of columns, by their old ones."""


class ForeignKey(Struct, frozen=True):
    parent: Name
    columns: tuple[str, ...]
    """The parent's, in lower case."""
    on_delete: bool
    on_update: bool
    """Whether such a change of the parent changes the child's rows."""


def unquoted(string: str) -> str:
    return re.sub(r"\\(.)|''", lambda found: _ESCAPES.get(found[1], found[1] or "'"), string[1:-1])


def names_in(expression: str) -> tuple[str, ...]:
    """In lower case. The catalog writes each column of an expression in backticks."""
    return tuple(name.replace("``", "`").lower() for name in re.findall(r"`((?:[^`]|``)+)`", expression))


class _Words:
    def __init__(self, tokens: list[str], database: str = "", *, folds_case: bool = False) -> None:
        self._left: Final = tokens[::-1]
        self._database, self._folds_case = database, folds_case

    def __str__(self) -> str:
        return " ".join("?" if each[-1] in "'`\"" else each.upper() for each in reversed(self._left))

    def next(self) -> str:
        return self._left.pop() if self._left else ""

    def take(self, *words: str) -> str:
        return self.next().upper() if self._left and self._left[-1].upper() in words else ""

    def skip(self, *words: str) -> list[str]:
        return list(iter(lambda: self.take(*words), ""))

    def seek(self, *words: str) -> str:
        while not (found := self.take(*words)) and self.next():
            pass
        return found

    def identifier(self) -> str:
        word = self.next()
        word = word[1:-1].replace(2 * word[0], word[0]) if word.startswith(("`", '"')) else word
        return word.lower() if self._folds_case else word

    def table(self) -> Name:
        first = self.identifier()
        return (first, self.identifier()) if self.take(".") else (self._database, first)

    def column(self) -> str:
        """Without its table, which MariaDB allows before it."""
        name = self.identifier()
        return self.column() if self.take(".") else name

    def clauses(self) -> list[_Words]:
        """Splits the rest at the commas outside brackets."""
        parts: list[list[str]] = [[]]
        depth = 0
        while word := self.next():
            depth += (word == "(") - (word == ")")
            if word == "," and not depth:
                parts.append([])
            else:
                parts[-1].append(word)
        return [_Words(each, self._database, folds_case=self._folds_case) for each in parts]


def effects(statement: str, database: str, *, folds_case: bool = False) -> list[Effect]:
    """There are none for statements about users, views, routines and temporary tables."""
    words = _Words([each for each in _TOKEN.findall(statement) if each], database, folds_case=folds_case)
    if words.take("SET") and words.take("STATEMENT"):
        words.seek("FOR")
    words.skip("ANALYZE", "FORMAT", "=", "JSON")  # MariaDB runs what it analyses
    outline, verb = str(words), words.next().upper()
    if verb in _WRITES:
        words.skip(*_MODIFIERS)
        table = words.table()
        is_single = verb in ("INSERT", "REPLACE") or (
            verb in ("UPDATE", "DELETE") and words.next().upper() in ("SET", "WHERE", "ORDER", "LIMIT", "")
        )
        return [Effect("WRITE", table if is_single else None)]
    if verb == "TRUNCATE":
        words.take("TABLE")
        return [Effect("TRUNCATE", words.table())]
    return list(_definitions(verb, words, outline)) if verb in ("CREATE", "ALTER", "DROP", "RENAME") else []


def _definitions(verb: str, words: _Words, outline: str) -> Iterator[Effect]:
    replaces = "REPLACE" in words.skip("OR", "REPLACE", "ONLINE", "IGNORE", "UNIQUE", "FULLTEXT", "SPATIAL")
    subject = words.next().upper()
    words.skip(*_CONDITION)
    match verb, subject:
        case "CREATE", "DATABASE" | "SCHEMA":
            yield Effect("CREATE", (words.identifier(), ""), replaces)
        case "DROP", "DATABASE" | "SCHEMA":
            yield Effect("DROP", (words.identifier(), ""), moves_rows=True)
        case _, "INDEX":
            words.seek("ON")
            yield Effect("ALTER", words.table())
        case "CREATE", "TABLE":
            yield Effect("WRITE" if " SELECT " in outline else "CREATE", words.table(), replaces)
        case "DROP", "TABLE" | "TABLES":
            yield from (Effect("DROP", each.table(), moves_rows=True) for each in words.clauses())
        case "RENAME", "TABLE" | "TABLES":
            for each in words.clauses():
                former, _ = each.table(), each.seek("TO")
                yield Effect("ALTER", each.table(), moves_rows=True, former=former)
        case "ALTER", "TABLE":
            yield from _alteration(words, moves_rows=bool(_MOVES_ROWS.search(outline)))


def _alteration(words: _Words, *, moves_rows: bool) -> Iterator[Effect]:
    table, former, added = words.table(), None, dict[str, str | None]()
    redefines, renamed = False, dict[str, str]()
    for clause in words.clauses():
        redefines |= bool(re.match(r"(MODIFY|CHANGE) .* AS \(", str(clause)))
        verb = clause.next().upper()
        if verb == "CHANGE" or (verb == "RENAME" and clause.take("COLUMN")):
            clause.skip("COLUMN", *_CONDITION)
            old, _ = clause.column(), clause.take("TO")
            if (new := clause.column()) != old:
                renamed[old] = new
        elif verb == "RENAME" and not clause.take("INDEX", "KEY"):
            clause.take("TO", "AS")
            former, table = table, clause.table()
        elif verb == "ADD" and not clause.take(*_NO_COLUMNS):
            may_exist = "IF" in clause.skip("COLUMN", *_CONDITION)
            for column in clause.clauses() if clause.take("(") else [clause]:
                name, filling = column.column().lower(), _filling(column)
                added[name] = filling and "()" if may_exist else filling
        elif verb in ("EXCHANGE", "CONVERT") and clause.seek("TABLE"):
            yield Effect("ALTER", clause.table(), moves_rows=True)
    yield Effect("ALTER", table, moves_rows or former is not None, former, added, redefines or bool(renamed), renamed)


def _filling(column: _Words) -> str | None:
    outline = str(column)
    if not column.seek("DEFAULT", "AS"):
        return _implicit_filling(outline)
    if column.take("NULL"):
        return None
    if re.match(r"(FLOAT|DOUBLE|REAL)( PRECISION)? \(", outline):  # it rounds, and the binlog does not say how
        return "()"
    if truth := column.take("TRUE", "FALSE"):
        return "'1" if truth == "TRUE" else "'0"
    value, following = column.next(), column.next()
    if outline.startswith("BIT ") and value.isdecimal():
        value = f"b'{int(value):b}'"
    # The meaning of a backslash depends on the session.
    if re.fullmatch(r"b?'[^\\]*'|-?(0|[1-9]\d*)(\.\d+)?", value) and re.fullmatch(r"\w*|[);]", following):
        return "'" + (unquoted(value) if value[0] == "'" else value)
    return "()"


def _implicit_filling(outline: str) -> str | None:
    if re.search(r"^SERIAL|AUTO_INCREMENT", outline):
        return "()"
    if not re.match(r"((?!CHECK).)* NOT NULL", outline):
        return None
    if re.match(r"(TINY|SMALL|MEDIUM|BIG)?INT|BOOL|DEC|NUMERIC|FLOAT|DOUBLE", outline):
        return "'0"
    return "'" if re.match(r"\w*(CHAR|TEXT)", outline) else "()"


def without_defaults(ddl: str, is_hidden: Callable[[str], bool]) -> str:
    """Leaves out the defaults of hidden columns, because rows have those values."""
    tokens = [each for each in _TOKEN.finditer(ddl) if each[1]]
    words = [each[1] for each in tokens]
    starts, kept, copied = [0], "", 0  # where the current clause starts, at each depth of brackets
    for at, word in enumerate(words):
        if word == "(":
            starts.append(at + 1)
        elif word == ")" and starts[1:]:
            starts.pop()
        elif word == ",":
            starts[-1] = at + 1
        elif word.upper() == "DEFAULT" and len(starts) <= 2 and tokens[at].start() >= copied:
            columns = _columns_of(_Words(words[starts[-1] : at]), in_brackets=len(starts) > 1)
            before, last = words[at - 1].upper(), _end_of_default(words, at)
            is_value = before != "COLLATE" and last > at and words[at + 1].upper() != "VALUE"
            if is_value and any(map(is_hidden, columns)):
                if before == "SET":
                    kept += ddl[copied : tokens[at - 1].start()] + "DROP DEFAULT"
                else:
                    kept += ddl[copied : tokens[at].start()].removesuffix(" ")
                copied = tokens[last].end()
                kept += " " if ddl[copied : copied + 1].isalpha() else ""
    return kept + ddl[copied:]


def _columns_of(clause: _Words, *, in_brackets: bool) -> list[str]:
    """The names of the column that the clause defines."""
    verb = ""
    if not in_brackets:
        if "TABLE" in str(clause).split():
            _ = clause.seek("TABLE"), clause.skip(*_CONDITION), clause.table()
        if not (verb := clause.seek("ADD", "MODIFY", "CHANGE", "ALTER")):
            return []
        clause.skip("COLUMN", *_CONDITION)
    return [] if clause.take(*_NO_COLUMNS) else [clause.column() for _ in range(2 if verb == "CHANGE" else 1)]


def _end_of_default(words: list[str], at: int) -> int:
    depth = cases = 0
    for word in map(str.upper, words[at + 1 :]):
        if not (depth or cases) and word in _AFTER_DEFAULT and words[at].upper() not in ("FOR", "."):
            break
        at += 1
        depth += (word == "(") - (word == ")")
        cases = max(cases + (word == "CASE") - (word == "END"), 0)
    return at


def in_default_mode(statement: str, *, has_escapes: bool, has_ansi_quotes: bool = False) -> str:
    """Writes the backslashes of the modes NO_BACKSLASH_ESCAPES and ANSI_QUOTES as other sessions would."""
    if has_escapes and not has_ansi_quotes:
        return statement

    def rewritten(found: re.Match[str]) -> str:
        if "\\" not in (text := found[1] or ""):
            return found[0]
        if has_ansi_quotes and text[0] == '"':
            return "`" + text[1:-1].replace('""', '"').replace("`", "``") + "`"
        return text if has_escapes else text.replace("\\", "\\\\")

    string = STRING if has_escapes else "'[^']*'"
    return re.sub(rf"""(?s){_COMMENT}|`[^`]*`|({string}|(?:"[^"]*")+)""", rewritten, statement)


def foreign_keys(ddl: str, database: str) -> Iterator[ForeignKey]:
    """Those in the response to SHOW CREATE TABLE."""
    words = _Words([each for each in _TOKEN.findall(ddl) if each], database)
    words.seek("(")
    for clause in words.clauses():
        if clause.take("CONSTRAINT") and clause.seek("REFERENCES"):
            parent, _ = clause.table(), clause.take("(")
            columns = [clause.identifier().lower()]
            while clause.take(","):
                columns.append(clause.identifier().lower())
            on_delete, on_update = (
                bool(re.search(f"ON {it} (CASCADE|SET)", str(clause))) for it in ("DELETE", "UPDATE")
            )
            yield ForeignKey(parent, tuple(columns), on_delete, on_update)
