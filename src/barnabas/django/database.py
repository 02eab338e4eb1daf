"""A worker's own way to the database.

Each of its threads keeps one connection for results. A task may break or close the project's connection, and without
CONN_MAX_AGE Django would open a new one for each write.
"""

from __future__ import annotations

from datetime import timedelta
from typing import Any, Final

from django import db
from django.db.models import Q
from django.db.models.functions import Now
from django.utils.connection import ConnectionDoesNotExist

from barnabas.django.models import StoredResult

_ALIAS: Final = "barnabas-worker"


def own_connection() -> Any:
    """This thread's. Close it after an error: the next query opens it again."""
    try:
        return db.connections[_ALIAS]
    except ConnectionDoesNotExist:
        own = db.connections[_ALIAS] = db.connections[db.router.db_for_write(StoredResult)].copy(_ALIAS)
        own.settings_dict["AUTOCOMMIT"] = True
        own.settings_dict["OPTIONS"].pop("pool", None)  # it may have fewer connections than the worker has threads
        return own


def own_rows(model: Any = StoredResult) -> Any:
    """All rows of a table, through this thread's connection."""
    return model._default_manager.using(own_connection().alias)


def lock_for(seconds: float) -> Any:
    """A value for `locked_until`. The database's clock is the only one that all workers share."""
    return Now() + timedelta(seconds=seconds)


def is_unlocked() -> Any:
    """A filter for rows that no living worker has locked."""
    return Q(locked_until=None) | Q(locked_until__lt=Now())
