"""The timestamps that stand for PostgreSQL's -infinity and infinity in records."""

from datetime import UTC, datetime
from typing import Final

FIRST_TIMESTAMP: Final = datetime(1, 1, 1, tzinfo=UTC)
LAST_TIMESTAMP: Final = datetime(9999, 12, 31, 23, 59, 59, 999_000, UTC)
