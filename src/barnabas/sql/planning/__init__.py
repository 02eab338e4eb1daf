"""Checks a statement against the catalog, and says what it does: a change of the catalog, a row, or a query's plan.

Planning is pure. The shell asks `needs` what to look up in the cluster, and passes the responses to `plan` as `Facts`.
"""

from barnabas.sql.planning.explain import explain
from barnabas.sql.planning.facts import PROPERTIES, Facts, Needs, Sample, SchemaWanted, Topic
from barnabas.sql.planning.outcomes import NewRow, PullQuery, PushQuery
from barnabas.sql.planning.planner import PLANNED, needs, plan

__all__ = [
    "PLANNED",
    "PROPERTIES",
    "Facts",
    "Needs",
    "NewRow",
    "PullQuery",
    "PushQuery",
    "Sample",
    "SchemaWanted",
    "Topic",
    "explain",
    "needs",
    "plan",
]
