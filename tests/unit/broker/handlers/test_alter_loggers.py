"""The levels of a broker's loggers change while it runs."""

from __future__ import annotations

import io
from collections.abc import Iterator

import pytest
import structlog

from barnabas.broker.handlers.configs.alter_loggers import alter_loggers
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.runtime import logging
from barnabas.runtime.settings.settings import Settings

SET, DELETE, APPEND = 0, 1, 2
FETCHER = "barnabas.broker.replication.replica_fetcher_task"


@pytest.fixture(autouse=True)
def output(monkeypatch: pytest.MonkeyPatch) -> Iterator[io.StringIO]:
    """The log of a process of its own."""
    stream = io.StringIO()
    monkeypatch.setattr("sys.stderr", stream)
    monkeypatch.setattr(logging, "_embedded", False)
    logging.get_logger(FETCHER)
    logging.set_up(Settings.of({}))
    yield stream
    logging.levels.start("INFO")
    structlog.reset_defaults()


def change(*changes: tuple[str, int, str | None], name: str = "7", validate_only: bool = False) -> None:
    new = IncrementalAlterConfigsRequest
    configs = [new.AlterableConfig(name=n, config_operation=operation, value=v) for n, operation, v in changes]
    resource = new.AlterConfigsResource(resource_type=8, resource_name=name, configs=configs)
    alter_loggers(7, resource, validate_only=validate_only)


def test_one_logger_tells_more(output: io.StringIO) -> None:
    change((FETCHER, SET, "DEBUG"))
    logging.get_logger(FETCHER).debug("fetching")
    logging.get_logger("barnabas.broker.isr").debug("not shown")
    change((FETCHER, DELETE, None))
    logging.get_logger(FETCHER).debug("not shown")
    assert "fetching" in output.getvalue()
    assert "not shown" not in output.getvalue()


def test_a_package_counts_for_its_modules(output: io.StringIO) -> None:
    change(("barnabas.broker.replication", SET, "DEBUG"))
    logging.get_logger(FETCHER).debug("fetching")
    logging.get_logger("barnabas.broker.isr").debug("not shown")
    assert "fetching" in output.getvalue()
    assert "not shown" not in output.getvalue()


def test_the_root_counts_for_loggers_without_a_level(output: io.StringIO) -> None:
    change(("root", SET, "ERROR"), (FETCHER, SET, "INFO"))
    logging.get_logger("barnabas.broker.isr").warning("not shown")
    logging.get_logger(FETCHER).info("fetching")
    assert "fetching" in output.getvalue()
    assert "not shown" not in output.getvalue()


@pytest.mark.parametrize(
    ("name", "changed", "code"),
    [
        ("8", ("root", SET, "INFO"), ErrorCode.INVALID_REQUEST),
        ("x", ("root", SET, "INFO"), ErrorCode.INVALID_REQUEST),
        ("7", ("root", SET, "info"), ErrorCode.INVALID_CONFIG),
        ("7", ("root", DELETE, None), ErrorCode.INVALID_REQUEST),
        ("7", ("root", APPEND, "INFO"), ErrorCode.INVALID_REQUEST),
        ("7", ("no.such.logger", SET, "INFO"), ErrorCode.INVALID_CONFIG),
    ],
)
def test_a_refusal_changes_nothing(name: str, changed: tuple[str, int, str | None], code: ErrorCode) -> None:
    with pytest.raises(WireError) as refused:
        change((FETCHER, SET, "DEBUG"), changed, name=name)
    assert refused.value.code == code
    assert logging.levels.level_of(FETCHER) == "INFO"


def test_validation_changes_nothing() -> None:
    change((FETCHER, SET, "DEBUG"), validate_only=True)
    assert logging.levels.level_of(FETCHER) == "INFO"


def test_the_program_around_an_embedded_broker_decides(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logging, "_embedded", True)
    with pytest.raises(WireError, match="inside another program"):
        change((FETCHER, SET, "DEBUG"))


def test_the_log_names_the_new_level(output: io.StringIO) -> None:
    change((FETCHER, SET, "DEBUG"))
    assert '"new_level": "DEBUG"' in output.getvalue()
