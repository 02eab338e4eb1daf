"""The settings of the file source and the file sink."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.connectors.exact import round_fields_setting
from barnabas.connect.connectors.text_values import readable_values_setting


class FileSettings(Settings):
    file: str = ""
    format: Literal["lines", "jsonl", "csv"] = setting("Plain lines, JSON Lines or CSV.", default="lines")
    csv_delimiter: str = setting(
        "The character between cells, or `tab`. By default the file shows it.", default="", group="CSV"
    )

    @property
    def delimiter(self) -> str | None:
        return "\t" if self.csv_delimiter.lower() in ("tab", r"\t") else self.csv_delimiter or None

    def check(self) -> None:
        if self.delimiter is not None and (len(self.delimiter) != 1 or self.delimiter in '"\r\n'):
            raise SettingError("csv.delimiter", "give one character, but no quote or line end")
        for definition in self.definitions():
            is_set = getattr(self, definition.attribute) != definition.default
            if definition.group == "CSV" and is_set and self.format != "csv":
                raise SettingError(definition.name, "it needs format=csv")

    def paths(self) -> Iterator[tuple[str, Path]]:
        if self.file not in ("", "/dev/stdout"):
            yield "file", Path(self.file)


class FileSourceSettings(FileSettings):
    file: str = setting("The file to read. Without it, the standard input.", default="", importance="high")
    topic: str = setting("The topic to write to.")
    batch_size: int = setting("The most records of one poll.", default=2000, minimum=1, importance="low")
    file_encoding: str = setting("The file's encoding, such as `cp1252` or `utf-16`.", default="utf-8")
    file_encoding_errors: Literal["fail", "replace"] = setting(
        "Whether a plain line with bytes that are not text is a bad record, or gets U+FFFD in their place.",
        default="fail",
        importance="low",
    )
    max_record_bytes: int = setting("The longest line or row.", default=64 * 1024 * 1024, minimum=1, importance="low")
    last_line_wait_ms: int | None = setting(
        "How long the file must be quiet before a last line without a line end counts. -1 is for ever. By default "
        "only a whole JSON object, array or string does without one, after 3000.",
        default=None,
        minimum=-1,
        importance="low",
    )
    csv_skip_lines: int | None = setting(
        "The lines above the header. By default, clear titles are skipped.", default=None, minimum=0, group="CSV"
    )
    csv_columns: list[str] = setting("The names of the columns, if the file has no header.", default=[], group="CSV")

    def check(self) -> None:
        super().check()
        try:
            "\n".encode(self.file_encoding)
        except (LookupError, ValueError):
            raise SettingError("file.encoding", f"{self.file_encoding} is not an encoding") from None

    def paths(self) -> Iterator[tuple[str, Path]]:
        yield "file", Path(self.file or "/dev/stdin")


class FileSinkSettings(FileSettings):
    file: str = setting("The file to append to. Without it, the standard output.", default="", importance="high")
    readable_values: bool = readable_values_setting()
    round_fields: list[str] = round_fields_setting()
