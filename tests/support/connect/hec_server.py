"""A stand-in for Splunk's HTTP Event Collector, written from Splunk's documents. No Splunk was run."""

import json
from collections import defaultdict
from contextlib import contextmanager
from urllib.parse import parse_qsl, urlsplit

from tests.support.connect.http_server import http_server

TOKEN = "0b5f8a52-7c1e-4d0a-9a55-3f1f6f3c2e77"
POISON = "poison"
"""An event that only the server finds fault with."""


def response(status, code, text, **more):
    return status, {}, json.dumps({"text": text, "code": code, **more})


class Indexer:
    def __init__(self, *, acks=False):
        self.acks, self.token, self.indexes = acks, TOKEN, {"main", "web", "audit"}
        self.events, self.raw = [], []
        self.is_indexing = True
        """Otherwise it takes events, but confirms none."""
        self._channels = defaultdict(list)

    @property
    def values(self):
        return [each["event"] for each in self.events]

    def restart(self):
        self._channels.clear()

    def __call__(self, request):
        url, channel = urlsplit(request.path), request.headers.get("X-Splunk-Request-Channel")
        if request.headers["Authorization"] != f"Splunk {self.token}":
            return response(403, 4, f"Invalid token {request.headers['Authorization']}")
        if self.acks and not channel:
            return response(400, 10, "Data channel is missing")
        if url.path == "/services/collector/ack":
            return self._confirm(self._channels[channel], json.loads(request.body)["acks"])
        if not request.body:
            return response(400, 5, "No data")
        query = dict(parse_qsl(url.query))
        if url.path == "/services/collector/raw":
            if query.get("index", "main") not in self.indexes:
                return response(400, 7, "Incorrect index")
            self.raw.append((query, request.body))
        elif refusal := self._take(request.body):
            return refusal
        if not self.acks:
            return response(200, 0, "Success")
        self._channels[channel].append(True)
        return response(200, 0, "Success", ackId=len(self._channels[channel]) - 1)

    def _take(self, body):
        """For a wrong index, Splunk's number is one too high."""
        for number, event in enumerate(map(json.loads, body.split("\n"))):
            if event.get("index", "main") not in self.indexes:
                return response(400, 7, "Incorrect index", **{"invalid-event-number": number + 1})
            if event["event"] == POISON:
                return response(400, 6, "Invalid data format", **{"invalid-event-number": number})
            self.events.append(event)
        return None

    def _confirm(self, unasked, ids):
        """Splunk says true only once."""
        if not self.acks:
            return response(400, 14, "ACK is disabled")
        found = {id: self.is_indexing and id < len(unasked) and unasked[id] for id in ids}
        for id in filter(found.get, ids):
            unasked[id] = False
        return 200, {}, json.dumps({"acks": found})


@contextmanager
def hec_server(*, tls=False, **options):
    with http_server(tls=tls) as server:
        server.answer = server.indexer = Indexer(**options)
        yield server
