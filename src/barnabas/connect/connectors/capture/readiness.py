"""What any database's choice of tables lacks for a copy. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator

from barnabas.connect.changes.names import topic_name
from barnabas.connect.connectors.capture.settings import CaptureSettings, matches


def lacks_of_choice(settings: CaptureSettings, every: Collection[tuple[str, str]]) -> Iterator[str]:
    """`every` also has the tables that the filters leave out."""
    names = [".".join(each) for each in every]
    patterns = (*settings.table_include_list, *settings.table_exclude_list)
    idle = [pattern for pattern in patterns if not any(matches([pattern], name) for name in names)]
    for pattern in idle:
        yield f"{pattern} is no table that the user can see. Check its spelling and its case"
    chosen = [each for each in every if settings.includes_table(*each)]
    if not chosen and not idle:
        yield "there is no table to copy that the user can see"
    # The source keeps the topics apart. A target may still ignore case, or have no schemas.
    topics_by_target = defaultdict[str, dict[str, str]](dict)
    for schema, table in chosen:
        topic = topic_name(".", schema, table)
        topics_by_target[topic.removeprefix("public.").replace(".", "_").lower()][topic] = f"{schema}.{table}"
    for tables in topics_by_target.values():
        if len(tables) > 1:
            yield f"{' and '.join(sorted(tables.values()))} can get the same name in a copy. Leave one out"


def without_key(table: str) -> str:
    return f"{table} has no primary key that identifies its changes. Give it one, or leave the table out"
