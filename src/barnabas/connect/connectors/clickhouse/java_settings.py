"""The settings of clickhouse-kafka-connect that this sink does not carry out."""

from __future__ import annotations

import re
from typing import Final

from barnabas.connect.api.lacks import harmless, refused

LACKS: Final = (
    *harmless(
        "it only tunes the speed or the retries of Java's code",
        """retryCount client_version bypassRowBinary bypassFieldCleanup ignorePartitionsWhenBatching
        reportInsertedOffsets auto.evolve.ddl.refresh.retries""",
    ),
    *harmless("a table's columns are read before each insert", "tableRefreshInterval"),
    *harmless("state.table has the state, and follows a reset of offsets", "zkPath zkDatabase tolerateStateMismatch"),
    *harmless("each value is checked against its column", "bypassSchemaValidation"),
    *harmless("a value that is a string is always read as JSON", "customInsertFormat"),
    *harmless("Java's connector does not read it either", "schemas.enable security.protocol"),
    *refused("give the records as JSON, or with a schema", "insertFormat=none|json"),
    *refused("the sink waits for a missing table, and drops nothing", "suppressTableExistenceException=false"),
    *refused("give times in ISO 8601, or use the transform TimestampConverter", "dateTimeFormats"),
    *refused("create the tables and state.table on the cluster yourself", "clusterName keeperOnCluster"),
    *refused("add the JSON column yourself", "auto.evolve.struct.to.json=false"),
    *refused("the name in the handshake is that of hostname", "ssl_socket_sni"),
)
HARMLESS_PROPERTY: Final = re.compile(
    r"|sslmode=strict|(\w+_timeout|load_balancing_policy|health_check_interval|failover|retry|(de)?compress)=\w*",
    re.IGNORECASE,
)
"""In jdbcConnectionProperties."""
