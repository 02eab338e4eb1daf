"""The settings of kafka-connect-splunk that the Splunk sink does not carry out."""

from __future__ import annotations

from typing import Final

from barnabas.connect.api.lacks import harmless, refused

SPLUNK: Final = (
    *harmless(
        "it only tunes the threads and connections of Java's code",
        """splunk.hec.threads splunk.hec.ack.poll.threads splunk.hec.max.http.connection.per.channel
        splunk.hec.concurrent.queue.capacity splunk.hec.http.keepalive""",
    ),
    *harmless("events are sent as soon as they are read", "splunk.flush.window"),
    *harmless("the sink keeps trying, and an outage drops no event", "splunk.hec.max.retries"),
    *harmless("a failed request shows that an indexer is down", "splunk.hec.lb.poll.interval"),
    *harmless("the file shows its type", "splunk.hec.ssl.trust.store.type"),
    *harmless("Java's connector does not read it either", "config.splunk.hec.json.event.formatted"),
    *refused("the sink authenticates with its token alone", "kerberos.*"),
)
