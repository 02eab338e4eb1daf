"""Events become lines, and a log that cannot be written stops nobody."""

from __future__ import annotations

import io
import json
import logging as standard_logging
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import structlog

from barnabas.runtime import logging
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.settings import Settings


@pytest.fixture(autouse=True)
def restore(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    structlog.reset_defaults()
    monkeypatch.setattr(logging, "_embedded", False)
    yield
    structlog.reset_defaults()


def set_up(path: Path, **settings: object) -> logging.LineWriter:
    given: dict[str, object] = {"barnabas.log.file": str(path)}
    given.update({f"barnabas.log.{name}": value for name, value in settings.items()})
    return logging.set_up(Settings.of(given), node=3, role="broker")


def test_json_lines(tmp_path: Path) -> None:
    path = tmp_path / "node.log"
    writer = set_up(path)
    log = logging.get_logger("x")
    log.info("topic created", topic="t\nwith a line break", partitions=3)
    log.debug("not shown")
    try:
        raise ValueError("bug")
    except ValueError:
        log.exception("failed")
    writer.close()
    log.info("after the end")
    assert writer.dropped == 1
    first, second = (json.loads(line) for line in path.read_text().splitlines())
    time = first.pop("time")
    assert time.endswith("Z")
    assert first == {
        "event": "topic created",
        "level": "info",
        "node": 3,
        "role": "broker",
        "topic": "t\nwith a line break",
        "partitions": 3,
    }
    assert second["level"] == "error"
    assert "ValueError: bug" in second["exception"]


def test_json_lines_take_any_value_and_an_error_that_is_not_being_handled(tmp_path: Path) -> None:
    path = tmp_path / "node.log"
    writer = set_up(path)
    logging.get_logger("x").critical("crashed", exc_info=KeyError("k"), key=b"\xff", node=7)
    writer.close()
    line = json.loads(path.read_text())
    assert (line["key"], line["node"], line["exception"]) == (r"b'\xff'", 7, "KeyError: 'k'")


def test_a_line_has_the_order_that_the_manual_shows(tmp_path: Path) -> None:
    writer = set_up(tmp_path / "node.log")
    logging.get_logger("x").info("50% done", group="billing")
    writer.close()
    begin = '{"group": "billing", "event": "50% done", "node": 3, "role": "broker", "level": "info", "time": "'
    assert re.fullmatch(begin + r'[\d-]{10}T[\d:]{8}\.\d{6}Z"}\n', (tmp_path / "node.log").read_text())


def test_lines_for_people(tmp_path: Path) -> None:
    path = tmp_path / "node.log"
    writer = set_up(path, format="console", level="debug")
    logging.get_logger("x").debug("hello", a=1)
    writer.close()
    (line,) = path.read_text().splitlines()
    assert "hello" in line
    assert "a=1" in line
    assert "\x1b" not in line


def test_file_that_cannot_be_opened(tmp_path: Path) -> None:
    with pytest.raises(NodeFailure, match=r"cannot write the log to .*Is a directory"):
        set_up(tmp_path)


def test_full_disk_drops_lines() -> None:
    class Full(io.StringIO):
        def flush(self) -> None:
            raise OSError(28, "No space left on device")

    writer = logging.LineWriter(Full())
    writer.info("x")
    assert writer.dropped == 1


def test_embedded_goes_to_the_programs_logging(caplog: pytest.LogCaptureFixture) -> None:
    logging.set_up_embedded()
    with caplog.at_level(standard_logging.INFO, logger="barnabas"):
        logging.get_logger("x").info("started", node=1)
        try:
            raise ValueError("bug")
        except ValueError:
            logging.get_logger("x").exception("failed")
    assert [record.getMessage() for record in caplog.records] == ["event='started' node=1", "event='failed'"]
    assert "ValueError: bug" in caplog.text
    assert not structlog.is_configured()  # the program's own events go where they went


def test_embedded_leaves_a_configured_structlog_alone() -> None:
    structlog.configure(processors=[lambda _logger, _level, event: heard.append(event) or str(event)])
    heard: list[object] = []
    logging.set_up_embedded()
    logging.get_logger("x").info("started", node=1)
    assert heard == [{"event": "started", "node": 1}]


def test_the_programs_structlog_gets_no_variables_of_a_traceback(capsys) -> None:
    def log_in(password):
        raise ValueError("refused")

    structlog.configure(wrapper_class=structlog.BoundLogger)
    logging.set_up_embedded()
    try:
        log_in("hunter".upper())
    except ValueError:
        logging.get_logger("x").exception("failed")
    printed = capsys.readouterr().out
    assert ("refused" in printed, "HUNTER" in printed) == (True, False)


@pytest.mark.parametrize(
    ("said", "imported"), [("log.info('x')", "False"), ("log.always('x')", "False"), ("log.error('x')", "True")]
)
def test_a_command_imports_structlog_only_for_an_event_that_is_seen(said: str, imported: str) -> None:
    script = (
        "import sys\nfrom barnabas.runtime import logging\n"
        f"log = logging.get_logger('x'); {said}; print('structlog' in sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == imported


def test_the_log_follows_a_rotation_without_a_signal(tmp_path):
    """As the further brokers of `barnabas.cores` must."""
    file = tmp_path / "node.log"
    writer = logging.LineWriter(file.open("a"), str(file))
    writer.msg("old")
    rotated = file.rename(tmp_path / "node.log.1")
    writer.msg("new")
    writer.close()
    writer.msg("late")
    assert (rotated.read_text(), file.read_text()) == ("old\n", "new\n")


@pytest.mark.parametrize("format", ["json", "console"])
def test_a_node_logs_without_rich_and_can_still_import_it(format: str) -> None:
    script = (
        "import sys\nfrom barnabas.runtime import logging\nfrom barnabas.runtime.settings.settings import Settings\n"
        f"logging.set_up(Settings.of({{'barnabas.log.format': {format!r}}}))\n"
        "logging.get_logger('x').error('failed', exc_info=KeyError('k')); print('rich' in sys.modules); import rich"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert (done.stdout.strip(), "KeyError: 'k'" in done.stderr) == ("False", True)
