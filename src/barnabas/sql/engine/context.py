"""What statements and queries need of their engine."""

from __future__ import annotations

import msgspec

from barnabas.sql.catalog import Catalog
from barnabas.sql.engine.commands.log import CommandLog
from barnabas.sql.engine.open_queries import OpenQueries
from barnabas.sql.engine.persistent.supervisor import Supervisor
from barnabas.sql.engine.persistent.truncations import Truncations
from barnabas.sql.engine.placement import Placement
from barnabas.sql.engine.processing_log import ProcessingLog
from barnabas.sql.engine.session import Session
from barnabas.sql.engine.settings import EngineSettings, Properties
from barnabas.sql.engine.users import Link, Users
from barnabas.streams.runtime.environment import Environment


class Context(msgspec.Struct, frozen=True, kw_only=True):
    """It lasts as long as the engine is open. `own` acts with the engine's permissions."""

    settings: EngineSettings
    environment: Environment
    own: Link
    users: Users
    commands: CommandLog
    supervisor: Supervisor
    truncations: Truncations
    processing_log: ProcessingLog
    open_queries: OpenQueries
    placement: Placement
    state_dir: str


class Request(msgspec.Struct, frozen=True):
    """One statement. `link` acts as its user, and `sql` is its text with the values of its variables."""

    context: Context
    session: Session
    link: Link
    properties: Properties
    sql: str

    @property
    def catalog(self) -> Catalog:
        """As it is at this moment."""
        return self.context.commands.state.catalog
