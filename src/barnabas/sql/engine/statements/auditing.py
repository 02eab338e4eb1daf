"""Writes the statements that change something to the audit log, without their texts, which may have secrets."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from barnabas.service.access.audit import audit
from barnabas.sql.engine.session import Session
from barnabas.sql.language import statements as tree


def audit_statement(session: Session, statement: tree.Statement) -> AbstractContextManager[None]:
    match statement:
        case tree.InsertInto() | tree.InsertValues():
            name = statement.target
        case tree.Terminate() | tree.Pause() | tree.Resume() | tree.AlterQuery() | tree.MendQuery():
            name = statement.query_id or "ALL"
        case (
            tree.CreateSource()
            | tree.CreateAsSelect()
            | tree.AlterSource()
            | tree.DropSource()
            | tree.CreateType()
            | tree.DropType()
            | tree.CreateConnector()
            | tree.DropConnector()
            | tree.AlterSystem()
        ):
            name = statement.name
        case _:
            return nullcontext()
    return audit("sql", session.caller.name, type(statement).__name__, name=name)
